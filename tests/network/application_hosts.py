"""Scenarios of scenarios_test.py in which application hosts lose contact with members. Each registers an instance of "web"."""

import contextlib
import json
import socket
import time

from tests.lib import cluster, dns_message
from tests.network.deployment import eventually
from tests.network.hosts import run

# Release 0.4.0 wrote these settings to hosts (packaging/setup/group_install.sh), and an upgrade leaves them in place.
BUNDLE = ("--threads=1", "--connect-timeout=10s", "--health-check-interval=10s", "--endpoints-auto-sync-interval=1m")
HEALTH_CHECK_INTERVAL_S = 10
LEASE_TTL_S = 15  # the default of --services-ttl
DRAIN_PAUSE_S = 6  # as in docs/hosts.md
DNS_PORT = 1053
PASSWORD = "made-up"


def start_cluster(site):
    """Enables authentication, as a bundle requires. Without it, proxies send more requests and so notice a failure sooner."""
    if not site.start("--bcrypt-cost=4"):
        return False
    for command in (f"user add root:{PASSWORD}", "user grant-role root root", f"user add web:{PASSWORD}", "role add web",
                    "role grant-permission web readwrite /skydns --prefix", "user grant-role web web", "auth enable"):
        run(site.product.tool, f"--endpoints={site.members[0].endpoint}", *command.split())
    login = json.dumps({"name": "root", "password": PASSWORD}).encode()
    for member in site.members:
        answer = cluster.wait_for(lambda member=member: member.get("/v3/auth/authenticate", login), "a login")
        member.headers["Authorization"] = answer["token"]
    return True


def start_host(site, host, *flags, names=()):
    """The proxy's own port stands in for the service."""
    declarations = host.directory / "services.d"
    declarations.mkdir()
    service = {"name": "web", "instance": f"host{host.number}", "port": 2379}
    (declarations / "web.yaml").write_text(json.dumps({"services": [service]}), encoding="utf-8")
    return site.start_proxy(*BUNDLE, f"--data-dir={host.directory}/proxy", f"--mirror-dir={host.directory}/mirrors",
                            f"--services-dir={declarations}", "--services-group=web", "--mirror-borrow-for-watches",
                            f"--dns-addr={host.address}:{DNS_PORT}", "--dns-zones=cluster.local", "--dns-public",
                            "--user=web", f"--password={PASSWORD}", *flags, host=host, names=names)


def start_staggered(site, hosts):
    """Spreads the starts over one health check interval. With seven hosts, the renewals spread evenly over theirs too."""
    proxies, began = [], time.monotonic()
    for i, host in enumerate(hosts):
        time.sleep(max(0, began + i * HEALTH_CHECK_INTERVAL_S / len(hosts) - time.monotonic()))
        proxies.append(start_host(site, host))
    return proxies


def filter_switch(*rules):
    """Replaces the rules for packets between hosts. Packets are dropped silently, and the nameserver stays reachable."""
    chain = "chain forward { type filter hook forward priority 0; " + "".join(f"{rule}; " for rule in rules) + "}"
    run("nft", "--file", "-", given=f"flush ruleset\ntable bridge test {{\n{chain}\n}}\n")


def leases_survive(site, disrupt):
    yield "the cluster forms", start_cluster(site), True
    site.callback(filter_switch)
    hosts, leader = site.lan.hosts[len(site.hosts):], site.leader()
    member = site.client(leader)
    member.metadata.append(("token", leader.headers["Authorization"]))
    start_staggered(site, hosts)

    def leases():
        return {kv.lease for kv in member.range("/skydns/", "/skydns0").kvs if kv.lease}

    cluster.wait_for(lambda: len(leases()) == len(hosts), "every host to register")
    before, term = leases(), member.range("k").raft_term
    # By then, a lease that was not renewed after the start of the fault has been revoked.
    deadline = time.monotonic() + LEASE_TTL_S + 2
    disrupt(hosts)
    time.sleep(max(0, deadline - time.monotonic()))
    yield f"hosts that keep their lease, of {len(hosts)}", len(before & leases()), len(hosts)
    yield "no election has extended the leases", member.range("k").raft_term == term, True


def firewall_forgets_the_connections_of_hosts(site):
    def forget(hosts):
        listing = "ss", "--no-header", "--tcp", "--numeric", "state", "established", "dport", "2379"
        local_ends = [line.split()[-2] for host in hosts for line in run(*host.launcher, *listing).splitlines()]
        ends = ", ".join(sorted({end.replace(":", " . ") for end in local_ends}))
        filter_switch(f"ip saddr . tcp sport {{ {ends} }} drop", f"ip daddr . tcp dport {{ {ends} }} drop")

    yield from leases_survive(site, forget)


def hosts_lose_all_packets_for_nine_seconds(site):
    def lose_packets(hosts):
        addresses = ", ".join(host.address for host in hosts)
        filter_switch(f"ip saddr {{ {addresses} }} drop", f"ip daddr {{ {addresses} }} drop")
        time.sleep(9)
        filter_switch()

    yield from leases_survive(site, lose_packets)


def resolved_hosts(proxy, hosts):
    """Those of `hosts` whose address is in the proxy's DNS answer for the service."""
    with contextlib.suppress(OSError):
        answer = dns_message.ask(DNS_PORT, dns_message.question("web.cluster.local"), 1, proxy.host.address)
        return {host for host in hosts if b"\0\4" + socket.inet_aton(host.address) in answer}
    return set()


def drain_while_a_follower_is_frozen(site):
    yield "the cluster forms", start_cluster(site), True
    hosts = site.lan.hosts[len(site.hosts):]
    drained, *others = hosts
    proxies = start_staggered(site, others)

    def up_to_date(expected):
        return sum(resolved_hosts(proxy, hosts) == set(expected) for proxy in proxies)

    def watchers(member):
        return member.metrics()["etcd_debugging_mvcc_watcher_total"]

    cluster.wait_for(lambda: up_to_date(others) == len(others), "the mirrors to load")
    follower = max(site.members, key=watchers)
    if follower is site.leader():
        successor = int(site.followers()[0].get("/v3/maintenance/status", b"{}", 10)["header"]["member_id"])
        run(site.product.tool, f"--endpoints={follower.endpoint}", f"--user=root:{PASSWORD}", "move-leader", f"{successor:x}")
        cluster.wait_for(lambda: site.leader() is not follower, "another leader")
        time.sleep(HEALTH_CHECK_INTERVAL_S)  # until the hosts stop sending renewals to it, which would reveal the freeze
    # This host uses only the leader. Otherwise the frozen member could delay the drain, and with it the start of the pause.
    proxies.append(start_host(site, drained, "--endpoints-auto-sync-interval=0", names=[site.leader().host.name]))
    cluster.wait_for(lambda: up_to_date(hosts) == len(hosts), "every host to resolve every instance")
    yield "mirrors that the follower feeds", int(watchers(follower)), 1
    follower.pause()
    time.sleep(1)
    run(*drained.launcher, site.product.tool, "service", "drain", "web", "--proxy=127.0.0.1:2379", f"--user=root:{PASSWORD}")
    eventually(lambda: up_to_date(others) == len(hosts), DRAIN_PAUSE_S)
    yield f"hosts that resolve only the other instances after the pause, of {len(hosts)}", up_to_date(others), len(hosts)


SCENARIOS = (firewall_forgets_the_connections_of_hosts, hosts_lose_all_packets_for_nine_seconds, drain_while_a_follower_is_frozen)
