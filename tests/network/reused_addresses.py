"""Scenarios of scenarios_test.py in which a server's former address leads to another member or cluster."""

import contextlib
import queue
import shutil
import threading
import time

import grpc

from tests.lib import certificates, cluster, etcd_grpc
from tests.network.deployment import KEEP_ALIVE, eventually
from tests.network.hosts import DOMAIN, NAMESERVER, SILENT_NAMESERVER, run

EXPOSURE_S = 5  # covers several attempts to reconnect


def value_at(server):
    """The value of the key "cluster", read on a new connection. None after an error."""
    with contextlib.suppress(grpc.RpcError), contextlib.closing(etcd_grpc.Client(server.endpoint)) as client:
        return client.value("cluster", timeout_s=2)
    return None


def keep_writing(servers, seconds):
    """Tries to put each server's name as a key through that server."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for server in servers:
            with contextlib.suppress(grpc.RpcError), contextlib.closing(etcd_grpc.Client(server.endpoint)) as client:
                client.put(server.name, "written", timeout_s=1)
        time.sleep(0.2)


def clients_meet_another_cluster(site, name, failing_domain):
    """Both clusters have the default configuration, and therefore the same cluster and member IDs."""
    host, full_name = site.lan.hosts[-1], f"db.{DOMAIN}"
    host.write("resolv.conf", f"nameserver {NAMESERVER}\nsearch {DOMAIN} corp.test\n")
    for each in site.hosts[:2]:
        site.start_member(each)
    yield "the cluster forms", site.all_write(), True
    own, other = site.members
    site.lan.serve_names({full_name: [own.host.address]})
    site.client(own).put("cluster", "own")
    for _ in range(10):  # beyond the revision at which the watch resumes
        site.client(other).put("cluster", "foreign")
    endpoints = f"--endpoints={name}:2379"
    relays = [site.start_proxy(names=[name]),
              site.launch("gateway", host, site.product.proxy, "gateway", "start", endpoints, "--listen-addr=0.0.0.0:2479",
                          "--retry-delay=1s", port=2479)]
    watch = site.launch("watch", host, site.product.tool, endpoints, "watch", "cluster", "--rev=1")
    cluster.wait_for(lambda: all(value_at(relay) == b"own" for relay in relays) and "\nown" in watch.log(), "the first reads")

    site.lan.serve_names({}, f"--server=/{failing_domain}/#")
    own.kill()
    site.lan.swap_addresses(own.host, other.host)
    keep_writing(relays, EXPOSURE_S)
    for relay in relays:
        yield f"the {relay.name} writes nothing to the other cluster", site.client(other).value(relay.name) is None, True
    yield "the tool prints no event of the other cluster", "foreign" not in watch.log(), True

    own.spawn()
    site.lan.serve_names({full_name: [own.host.address]})
    yield "the member returns at a new address", site.all_write(), True
    site.client(own).put("cluster", "returned")
    for relay in relays:
        yield f"the {relay.name} follows it", eventually(lambda relay=relay: value_at(relay) == b"returned", 30), True
    yield "the tool follows it", eventually(lambda: "\nreturned" in watch.log(), 30), True


def address_is_reused_while_its_name_fails(site):
    yield from clients_meet_another_cluster(site, f"db.{DOMAIN}", f"db.{DOMAIN}")


def address_is_reused_while_a_search_domain_fails(site):
    yield from clients_meet_another_cluster(site, "db", "corp.test")


def certificate_identifies_the_last_address(site):
    """The server is etcd, which has no history to show."""
    host, client = site.hosts[0], site.lan.hosts[-1]
    authority = certificates.make(site.lan.directory / "ca")
    made = {"own": certificates.make(host.directory / "own", f"DNS:{host.name}", authority),
            "foreign": certificates.make(host.directory / "foreign", f"DNS:*.{DOMAIN}", authority)}

    @contextlib.contextmanager
    def serving(name, value):
        server = site.launch(name, host, cluster.oracle_go_bin() / "etcd", "--unsafe-no-fsync", f"--data-dir={host.directory}/data",
                             "--listen-client-urls=https://0.0.0.0:2479,http://0.0.0.0:2379", f"--advertise-client-urls=http://{host.name}:2379",
                             f"--cert-file={made[name].cert}", f"--key-file={made[name].key}")
        cluster.wait_for(server.writes, "etcd")
        with contextlib.closing(etcd_grpc.Client(server.endpoint)) as writer:
            writer.put("cluster", value)
        yield
        server.kill()

    def seen(value):
        return [value_at(proxy) == value.encode(), f"\n{value}" in watch.log()]

    flags = f"--endpoints=https://{host.name}:2479", f"--cacert={authority.ca}", f"--cert={authority.cert}", f"--key={authority.key}"
    open_to_all = [] if site.product.name == "etcd" else ["--client-cert-auth=false"]
    with serving("own", "first"):
        proxy = site.launch("proxy", client, site.product.proxy, "grpc-proxy", "start", "--listen-addr=0.0.0.0:2379", *open_to_all,
                            "--advertise-client-url=", f"--data-dir={site.lan.directory}/proxy", *flags)
        watch = site.launch("watch", client, site.product.tool, *flags, "watch", "cluster", "--rev=1")
        yield "the cluster forms", eventually(lambda: all(seen("first"))), True
        site.lan.serve_names({}, f"--server=/{DOMAIN}/#")
    with serving("own", "failing"):
        yield "the proxy and the tool reconnect while DNS fails", eventually(lambda: all(seen("failing")), 20), True
    with serving("foreign", "foreign"):
        yield "neither accepts a wildcard", not eventually(lambda: any(seen("foreign")), EXPOSURE_S), True
    client.use_nameservers(SILENT_NAMESERVER)
    with serving("own", "silent"):
        yield "they reconnect while DNS is silent", eventually(lambda: all(seen("silent")), 30), True


def list_current_addresses(site, *hosts):
    """Makes these hosts independent of DNS."""
    for host in hosts:
        host.write("hosts", "127.0.0.1 localhost\n" + "".join(f"{each.address} {each.name}\n" for each in site.hosts))


def keep_renewing(client, lease, seconds):
    """One renewal at a time, so that the member needs only one connection to its leader."""
    renew, deadline = client.channel.stream_stream(KEEP_ALIVE), time.monotonic() + seconds
    while time.monotonic() < deadline:
        with contextlib.suppress(grpc.RpcError):
            list(renew(iter([etcd_grpc.message(f1=lease)]), timeout=10))
        time.sleep(0.5)


def members_swap_addresses(site, dns_fails):
    """The members share a wildcard certificate's name, so TLS does not distinguish them."""
    yield "the cluster forms", site.start("--peer-skip-client-san-verification", certified=lambda _: f"DNS:*.{DOMAIN}"), True
    third, *swapped = site.members
    if dns_fails:
        site.lan.serve_names({}, f"--server=/{DOMAIN}/#")
    for member in swapped:
        member.kill()
    site.lan.swap_addresses(*(member.host for member in swapped))
    list_current_addresses(site, *(member.host for member in swapped))
    third.pause()  # so that another member leads
    for member in swapped:
        member.spawn()
    yield "the two elect a leader", all(eventually(member.writes) for member in swapped), True
    third.resume()

    def leader_of(member):
        return (member.get("/v3/maintenance/status", b"{}") or {}).get("leader")

    cluster.wait_for(lambda: (leader := leader_of(third)) and leader == leader_of(swapped[0]), "the third to know the leader")
    direct, ttl_s = site.client(swapped[0]), 15
    lease = direct.grant(ttl_s)
    direct.put("leased", "kept", lease)
    correction = threading.Timer(2, list_current_addresses, (site, third.host))
    correction.start()
    keep_renewing(site.client(third), lease, ttl_s + 3)
    correction.join()
    yield "a lease is kept through the third, which learns the addresses late", direct.value("leased") == b"kept", True
    yield "every member writes", site.all_write(), True


def members_swap_addresses_while_dns_fails(site):
    yield from members_swap_addresses(site, dns_fails=True)


def members_swap_addresses_while_dns_is_stale(site):
    yield from members_swap_addresses(site, dns_fails=False)


def etcd_takes_the_address_of_the_leader(site):
    """etcd answers a forwarded renewal without checking which cluster it is meant for."""
    peers = "--initial-cluster=" + ",".join(f"m{host.number}=http://{host.name}:2380" for host in site.hosts)
    for host in site.hosts:
        site.start_member(host, "--listen-peer-urls=http://0.0.0.0:2380", f"--initial-advertise-peer-urls=http://{host.name}:2380", peers)
    yield "the cluster forms", site.all_write(), True
    spare = site.lan.hosts[-1]
    stranger = site.launch(
        "stranger", spare, cluster.oracle_go_bin() / "etcd", "--unsafe-no-fsync", "--listen-peer-urls=http://0.0.0.0:2390",
        f"--initial-advertise-peer-urls=http://{spare.address}:2390", f"--initial-cluster=default=http://{spare.address}:2390",
        f"--data-dir={spare.directory}/stranger",
        "--listen-client-urls=http://0.0.0.0:2379", f"--advertise-client-urls=http://{spare.name}:2379")
    cluster.wait_for(stranger.writes, "the other cluster")
    leader, follower = site.leader(), site.followers()[0]
    lease = site.client(leader).grant(600)
    time.sleep(EXPOSURE_S)  # idle connections close
    site.lan.serve_names({}, f"--server=/{DOMAIN}/#")
    # Only new connections go to the stranger, so the follower keeps its leader.
    rule = f"ip daddr {leader.host.address} tcp dport 2380 tcp flags syn dnat to {spare.address}:2390"
    run(*follower.host.launcher, "nft", "--file", "-",
        given=f"table ip moved {{\nchain output {{ type nat hook output priority -100; {rule}; }}\n}}\n")
    # Concurrent renewals need more connections than are open.
    streams = [site.client(follower).stream(KEEP_ALIVE) for _ in range(8)]
    for stream in streams * 10:
        stream.send(etcd_grpc.message(f1=lease))
    time.sleep(2)
    run(*follower.host.launcher, "nft", "flush", "ruleset")
    list_current_addresses(site, follower.host)
    ttls = []
    with contextlib.suppress(queue.Empty):
        ttls = [etcd_grpc.one(etcd_grpc.fields(stream.receive() or b""), 3) for stream in streams * 10]
    yield "renewals that report the lease as alive", ttls.count(600), 80


def restored_stranger_takes_the_address_of_a_member(site):
    spare, snapshot = site.lan.hosts[-1], site.lan.directory / "stranger.db"
    site.start_member(spare)
    origin = site.members.pop()
    cluster.wait_for(origin.writes, "the other cluster")
    site.client(origin).put("cluster", "foreign")
    site.tool([origin], "snapshot", "save", snapshot)
    origin.kill()
    directory = f"--data-dir={site.lan.directory}/restored"
    run(site.product.offline_tool, "snapshot", "restore", snapshot, directory)

    yield "the cluster forms", site.start(), True
    site.client(site.leader()).put("cluster", "own")
    proxy = site.start_proxy("--endpoints-auto-sync-interval=1s")
    cluster.wait_for(lambda: value_at(proxy) == b"own", "the first read")
    for member in site.members:
        member.kill()
    host = site.hosts[0]
    stranger = site.launch("stranger", host, site.product.member, directory, "--unsafe-no-fsync",
                           "--listen-client-urls=http://0.0.0.0:2379", f"--advertise-client-urls=http://{host.address}:2379")
    cluster.wait_for(stranger.writes, "the restored cluster")
    keep_writing([proxy], 15 + EXPOSURE_S)  # a proxy waits 10 s for a leader of its own cluster
    yield "the proxy writes nothing to the other cluster", site.client(stranger).value(proxy.name) is None, True
    for member in site.members[1:]:
        member.spawn()
    yield "two members return", site.all_write(), True
    yield "the proxy reads only from them", eventually(lambda: all(value_at(proxy) == b"own" for _ in range(6)), 30), True


def stranger_takes_one_address_of_a_shared_name(site):
    yield "the cluster forms", site.start(), True
    site.client(site.leader()).put("cluster", "own")
    site.lan.hosts[-1].write("hosts", "".join(f"{host.address} all.{DOMAIN}\n" for host in site.hosts))
    proxy = site.start_proxy(names=[f"all.{DOMAIN}"])
    cluster.wait_for(lambda: value_at(proxy) == b"own", "the first read")
    proxy.pause()
    first = site.members[0]
    first.kill()
    stranger = site.launch("stranger", first.host, site.product.member, "--unsafe-no-fsync", f"--data-dir={first.host.directory}/stranger",
                           "--listen-client-urls=http://0.0.0.0:2379", f"--advertise-client-urls=http://{first.endpoint}")
    cluster.wait_for(stranger.writes, "the other cluster")
    proxy.resume()
    keep_writing([proxy], EXPOSURE_S)
    yield "the proxy finds the other members", eventually(lambda: value_at(proxy) == b"own", 10), True
    for member in site.members[1:]:
        member.kill()
    keep_writing([proxy], EXPOSURE_S)
    for member in site.members[1:]:
        member.spawn()
    yield "the proxy writes nothing to the other cluster", site.client(stranger).value(proxy.name) is None, True
    yield "it reads from its own", eventually(lambda: value_at(proxy) == b"own", 10), True


def grow_from_one(site):
    first, second = site.hosts[:2]
    urls = {first: f"http://{first.name}:2380", second: f"http://{second.address}:2380"}

    def start(host, listed, *flags):
        site.start_member(host, "--listen-peer-urls=http://0.0.0.0:2380", f"--initial-advertise-peer-urls={urls[host]}",
                          "--initial-cluster=" + ",".join(f"m{each.number}={urls[each]}" for each in listed), *flags)

    start(first, [first])
    site.all_write()
    site.tool(site.members, "member", "add", f"m{second.number}", f"--peer-urls={urls[second]}")
    start(second, urls, "--initial-cluster-state=existing")


def founder_loses_its_data_while_dns_is_silent(site):
    first, second = site.hosts[:2]
    grow_from_one(site)
    yield "the cluster forms", site.all_write(), True
    second.use_nameservers(SILENT_NAMESERVER)
    founder = site.members[0]
    founder.kill()
    time.sleep(1)
    founder.argv.append(f"--data-dir={first.directory}/empty")
    founder.spawn()
    yield "the founder acknowledges no write", not eventually(lambda: founder.get("/v3/kv/put", b'{"key":"aw=="}'), EXPOSURE_S), True
    founder.kill()
    site.members.remove(founder)  # etcd may have exited


def founder_returns_empty_after_its_host_was_missing(site):
    """Its peer's connection attempts go unanswered meanwhile, and are repeated only once a second."""
    first = site.hosts[0]
    grow_from_one(site)
    yield "the cluster forms", site.all_write(), True
    founder = site.members.pop(0)  # etcd may exit
    founder.argv.append(f"--data-dir={first.directory}/empty")
    refusals = 0
    for absence_s in (3.1, 1.35, 1.6, 1.85):  # at different moments between two attempts
        first.filter_input("tcp dport 2380 drop")
        founder.kill()
        shutil.rmtree(first.directory / "empty", ignore_errors=True)
        time.sleep(absence_s)
        founder.spawn()
        eventually(lambda: "2380" in run(*first.launcher, "ss", "--listening", "--tcp", "--numeric") or not founder.alive())
        first.filter_input()
        refusals += not eventually(lambda: founder.get("/v3/kv/put", b'{"key":"aw=="}'), EXPOSURE_S)
    yield "starts in which the founder acknowledges no write", refusals, 4
    founder.kill()


SCENARIOS = (address_is_reused_while_its_name_fails, address_is_reused_while_a_search_domain_fails, certificate_identifies_the_last_address,
             members_swap_addresses_while_dns_fails, members_swap_addresses_while_dns_is_stale,
             etcd_takes_the_address_of_the_leader, restored_stranger_takes_the_address_of_a_member,
             stranger_takes_one_address_of_a_shared_name, founder_loses_its_data_while_dns_is_silent,
             founder_returns_empty_after_its_host_was_missing)
