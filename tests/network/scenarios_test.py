#!/usr/bin/env tests/python
"""Runs each scenario on Gatehouse and on etcd 3.7, and fails if Gatehouse does worse than etcd or than expected.

A scenario yields observations: a description, a result of which more is better, and the result expected of Gatehouse.
It also fails if etcd exits or does not reach its end, because nothing would be compared.
The groups "endpoints" and "hosts" test features that etcd's proxy lacks, and run only on Gatehouse.
"""

import argparse
import contextlib
import pathlib
import queue
import sys
import tempfile
import time

import grpc

from tests.lib import cluster
from tests.network import application_hosts, endpoint_names, http_proxy, reused_addresses
from tests.network.deployment import Deployment, add_program_options, enter_lab, eventually
from tests.network.hosts import DOMAIN, NAMESERVER, SILENT_NAMESERVER, Lan


def renewals_with_few_local_ports(site):
    """Outside loopback, a closed connection keeps its port for a minute."""
    for host in site.hosts:
        host.sysctl("net.ipv4.ip_local_port_range", "40000 40999")
    yield "the cluster forms", site.start(), True
    yield "leases kept through a follower", site.leases_kept(site.followers()[:1], 600), 600


def compose_file_without_advertised_peer_urls(site):
    """The names come from the search domain."""
    for host in site.hosts:
        site.start_member(host, "--listen-peer-urls=http://0.0.0.0:2380",
                          "--initial-cluster=" + ",".join(f"m{i}=http://m{i}:2380" for i in (1, 2, 3)))
    yield "the cluster forms", site.all_write(), True


def dropped_ipv6(site):
    site.lan.serve_names({host.name: [host.address, f"fd80::{host.number}"] for host in site.hosts})
    for host in site.hosts:
        host.filter_input("meta nfproto ipv6 tcp dport { 2379, 2380 } drop")
    yield "the cluster forms", site.start(), True
    yield "the tool writes", site.tool_writes(site.members[0]), True


def dead_first_address(site):
    site.lan.serve_names({})
    for host in site.hosts:
        host.write("hosts", "".join(f"{each.address} {each.name}\n10.80.0.{100 + each.number} {each.name}\n" for each in site.hosts))
        host.ip(f"addr add 10.80.0.{100 + host.number}/24 dev eth0")
        host.filter_input(f"ip daddr {host.address} tcp dport 2380 drop")
    # etcd spends at least 2 s on an address, which by default is all its time to connect.
    flags = ["--election-timeout=3000"] if site.product.name == "etcd" else []
    yield "the cluster forms", site.start(*flags), True


def silent_first_nameserver(site):
    for host in site.lan.hosts:
        host.use_nameservers(SILENT_NAMESERVER, NAMESERVER)
    yield "the cluster forms", site.start(), True
    yield "leases kept through a follower", site.leases_kept(site.followers()[:1], 10), 10
    yield "the tool writes within its default timeouts", site.tool_writes(site.members[0]), False  # a lookup takes 5 s
    site.lan.hosts[-1].set_environment(RES_OPTIONS="timeout:1")
    yield "the tool writes if its host waits a second for a nameserver", site.tool_writes(site.members[0]), True
    for member in site.members:
        member.kill()
    for member in site.members:
        member.spawn()
    yield "a quorum after a restart", site.all_write(), True


def silent_first_nameserver_through_nss(site):
    """The C library resolves names for the dynamically linked programs if other sources are configured."""
    for host in site.lan.hosts:
        host.use_nameservers(SILENT_NAMESERVER, NAMESERVER)
        host.write("nsswitch.conf", "hosts: files mdns4_minimal [NOTFOUND=return] dns\n")
    yield "the cluster forms", site.start(), True
    yield "leases kept through a follower", site.leases_kept(site.followers()[:1], 10), 10


def lost_member_whose_name_gets_no_answer(site):
    yield "the cluster forms", site.start(), True
    follower, lost = site.followers()
    lost.kill()
    site.lan.serve_names({host.name: [host.address] for host in site.hosts if host is not lost.host},
                         f"--server=/{lost.host.name}/{SILENT_NAMESERVER}")
    follower.kill()
    follower.spawn()
    yield "a quorum after a restart", site.all_write(), True
    yield "leases kept through a follower", site.leases_kept(site.followers(), 10), 10
    yield "the tool writes", site.tool_writes(lost, lost, lost, follower), True
    proxy = site.start_proxy()
    yield "leases kept through a proxy", site.leases_kept([proxy], 10), 10
    proxy.process.terminate()
    yield "the proxy stops before the lookup ends", eventually(lambda: not proxy.alive(), 4), True


def first_search_domain_is_refused(site):
    """The C library ends a search there, unlike Go's resolver, so the peer URLs need full names."""
    site.lan.serve_names({host.name: [host.address] for host in site.hosts}, "--server=/corp.test/#")
    for host in site.lan.hosts:
        host.write("resolv.conf", f"nameserver {NAMESERVER}\nsearch corp.test {DOMAIN}\noptions ndots:5\n")
    yield "the cluster forms", site.start(), True


def link_local_addresses_with_a_zone(site):
    urls = {host: f"http://[fe80::{host.number}%25eth0]:2380" for host in site.hosts}
    for host, url in urls.items():
        host.ip(f"addr add fe80::{host.number}/64 dev eth0 nodad")
        site.start_member(host, "--listen-peer-urls=http://[::]:2380", f"--initial-advertise-peer-urls={url}",
                          "--initial-cluster=" + ",".join(f"m{each.number}={its}" for each, its in urls.items()))
    yield "the cluster forms", site.all_write(), True


def hosts_file_with_final_dots(site):
    """The C library compares the names literally, unlike Go's resolver, so the file needs the other spelling too."""
    site.lan.serve_names({})
    for host in site.lan.hosts:
        host.write("hosts", "".join(f"{each.address} {each.name}. {each.name}\n" for each in site.hosts))
    yield "the cluster forms", site.start(), True
    yield "the tool writes", site.tool_writes(site.members[0]), True


def name_moves_to_another_cluster_while_dns_is_slow(site):
    old, new, _, client = site.lan.hosts
    for host in old, new:
        site.start_member(host)
    yield "the cluster forms", site.all_write(), True
    name = endpoint_names.NAME
    site.lan.serve_names({name: [old.address]})
    for member, value in zip(site.members, ("old", "new"), strict=True):
        site.client(member).put("cluster", value)
    endpoints = f"--endpoints={name}:2379" if site.product.name == "etcd" else endpoint_names.endpoints_file(client)
    server = site.launch("proxy", client, site.product.proxy, "grpc-proxy", "start", "--listen-addr=0.0.0.0:2379",
                         "--advertise-client-url=", f"--data-dir={client.directory}/proxy", endpoints)
    proxy = site.client(server)

    def reads(expected):
        with contextlib.suppress(grpc.RpcError):
            return proxy.value("cluster", timeout_s=2) == expected
        return False

    yield "the proxy reads from the old address", eventually(lambda: reads(b"old")), True
    client.use_nameservers(SILENT_NAMESERVER, NAMESERVER)
    site.lan.serve_names({name: [new.address]})
    site.members[0].kill()
    site.members[0].spawn()
    if site.product.name == "etcd":  # its proxy follows any cluster
        moved = eventually(lambda: reads(b"new"), 30)
    else:
        moved = endpoint_names.accepts_other_cluster(server, lambda: reads(b"new"))
    yield "after a reconnection it reads from the new one", moved, True


def dns_outage(site):
    yield "the cluster forms", site.start(), True
    for host in site.lan.hosts:
        host.use_nameservers(SILENT_NAMESERVER)
    site.lan.dnsmasq.kill()
    site.leader().kill()
    yield "the others elect a leader", site.all_write(), True
    yield "leases kept through a follower", site.leases_kept(site.followers(), 10), 10


def wildcard_certificate_and_second_ptr_record(site):
    site.lan.serve_names({}, *(option for host in site.hosts for option in (
        f"--address=/{host.name}/{host.address}",
        *(f"--ptr-record={host.number}.0.80.10.in-addr.arpa,{name}" for name in ("a.other.test", host.name, "z.other.test")))))
    yield "the cluster forms", site.start(certified=lambda _: f"DNS:*.{DOMAIN}"), True


def wildcard_certificate_and_hosts_alias(site):
    site.lan.serve_names({})
    for host in site.hosts:
        host.write("hosts", "".join(f"{each.address} machine{each.number}\n{each.address} vm {each.name}\n" for each in site.hosts))
    yield "the cluster forms", site.start(certified=lambda _: f"DNS:*.{DOMAIN}"), True


def cluster_on_second_addresses(site):
    def second(host):
        return f"10.80.0.{100 + host.number}"
    for host in site.hosts:
        host.ip(f"addr add {second(host)}/24 dev eth0")
    yield "the cluster forms", site.start("--feature-gates=SetMemberLocalAddr=true", peer_host=second,
                                          certified=lambda host: f"IP:{second(host)}"), True


def member_returns_at_a_new_address(site):
    yield "the cluster forms", site.start(), True
    member = site.followers()[0]
    member.kill()
    host, old = member.host, member.host.address
    host.address = f"10.80.0.{100 + host.number}"
    host.ip(f"addr del {old}/24 dev eth0", f"addr add {host.address}/24 dev eth0")
    site.lan.serve_names({each.name: [each.address] for each in site.hosts})
    member.spawn()
    yield "it writes", eventually(member.writes), True


def leader_vanishes(site):
    yield "the cluster forms", site.start(), True
    yield "leases kept before", site.leases_kept(site.followers(), 10), 10
    leader = site.leader()
    leader.host.unplug()
    leader.kill()
    yield "the others elect a leader", site.all_write(), True
    yield "leases kept afterwards", site.leases_kept(site.followers(), 10), 10


def raised_peer_timeout_outlasts_an_outage(site):
    yield "the cluster forms", site.start("--raft-read-timeout=30s", "--raft-write-timeout=30s"), True
    member = site.followers()[0]
    time.sleep(2)
    before = member.log().count("peer became inactive")
    member.host.filter_input("meta l4proto tcp drop")
    time.sleep(8)
    member.host.filter_input()
    yield "it writes again", eventually(member.writes), True
    yield "its peer connections have survived", member.log().count("peer became inactive") == before, True


def packet_loss(site):
    yield "the cluster forms", site.start(), True
    for host in site.hosts:
        host.filter_input(f"ip saddr != {NAMESERVER} numgen random mod 100 < 3 drop")
    yield "leases kept through the followers", site.leases_kept(site.followers(), 20, ttl_s=12), 20
    yield "every member writes", site.all_write(), True


def firewall_forgets_quiet_flows(site):
    for host in site.lan.hosts:
        host.filter_input("tcp dport 2379 ct state invalid drop")
        host.sysctl("net.netfilter.nf_conntrack_tcp_loose", 0)
        host.sysctl("net.netfilter.nf_conntrack_tcp_timeout_established", 40)
    yield "the cluster forms", site.start(), True
    watches = {"member": site.client(site.members[0]).watch(), "proxy": site.client(site.start_proxy()).watch()}
    for watch in watches.values():
        watch.create("quiet")
    time.sleep(50)
    # The first event leaves the host in any case; the second shows that acknowledgements still enter.
    for value in ("x" * 100_000, "y"):
        site.client(site.members[1]).put("quiet", value)
    for name, watch in watches.items():
        try:
            events = len(watch.events(2, timeout_s=10))
        except queue.Empty:
            events = 0
        yield f"events at the {name}", events, 2


def ten_thousand_leases(site):
    yield "the cluster forms", site.start(), True
    yield "leases kept through followers and a proxy", site.leases_kept([*site.followers(), site.start_proxy()], 10_000, 30), 10_000


def only_an_http_proxy_connects_the_hosts(site):
    address = http_proxy.serve(site)
    for host in site.lan.hosts:
        host.filter_input(f"iifname eth0 ip saddr != {NAMESERVER} tcp dport {{ 2379, 2380 }} drop")
        host.set_environment(HTTPS_PROXY=f"http://{http_proxy.USER.replace('@', '%40')}@{address}",
                             NO_PROXY="0.0.0.0")  # etcd's JSON gateway dials its listen address
    yield "the cluster forms", site.start("--peer-skip-client-san-verification"), True
    yield "the tool writes", site.tool_writes(site.members[0]), True
    yield "leases kept through a follower and a proxy", site.leases_kept([site.followers()[0], site.start_proxy()], 10), 10
    site.lan.hosts[-1].set_environment(NO_PROXY=DOMAIN)
    yield "NO_PROXY keeps the tool away from it", not site.tool_writes(site.members[0]), True


def http_proxy_that_refuses_everything(site):
    """A host may have the variables set for other programs."""
    address = http_proxy.serve(site)
    for host in site.lan.hosts:
        host.set_environment(https_proxy=address, http_proxy=address)
        if site.product.name == "etcd":  # it never tries a direct connection unless told to
            host.set_environment(no_proxy="*")
    yield "the cluster forms", site.start(), True
    member = site.followers()[0]
    http_proxy.REQUESTED.clear()
    member.kill()
    yield "the others write without a member", site.all_write(), True
    time.sleep(1)
    yield "they do not look for it through the HTTP proxy", not http_proxy.REQUESTED, True
    member.spawn()
    yield "the tool writes at it after its restart", site.all_write() and site.tool_writes(member), True


def distant_client_with_large_values(site):
    far, round_trip_ms = site.lan.hosts[-1], 200
    far.slow_down(round_trip_ms / 2)
    yield "the cluster forms", site.start(), True
    proxy = site.start_proxy()
    for name, server in (("a member", site.leader()), ("the proxy", proxy)):
        for case, ms in server.latency(far, "fastest large put", "fastest large get").items():
            yield f"the {case} at {name} takes fewer than two round trips", ms < 2 * round_trip_ms, True
    case = "get behind 30 uploads"
    yield f"a {case} takes fewer than five round trips", proxy.latency(far, case)[case] < 5 * round_trip_ms, True
    yield "the proxy keeps using every member", "calls go to others" not in proxy.log(), True


def uploads_on_a_narrow_link(site):
    far = site.lan.hosts[-1]
    far.slow_down(15, 10)
    yield "the cluster forms", site.start(), True
    proxy, case = site.start_proxy(), "get behind 8 uploads"
    yield f"a {case} does not wait for them", proxy.latency(far, case)[case] < 2000, True
    yield "the proxy keeps using every member", "calls go to others" not in proxy.log(), True


def upload_on_a_very_narrow_link(site):
    far = site.lan.hosts[-1]
    far.slow_down(25, 0.5)
    yield "the cluster forms", site.start(), True
    yield "the upload and the gets beside it succeed", bool(site.start_proxy().latency(far, "get behind 1 upload")), True


def tool_on_a_satellite_link(site):
    yield "the cluster forms", site.start(), True
    site.tool_writes(site.members[0])  # ARP would take another round trip
    far = site.lan.hosts[-1]
    far.write("hosts", "".join(f"{host.address} {host.name}\n" for host in site.hosts))
    far.slow_down(550)
    yield "the tool writes", site.tool_writes(site.members[0]), True


def members_on_different_continents(site):
    for host in site.hosts:
        host.slow_down(150 / 4)
    yield "the cluster forms", site.start(), True
    yield "leases kept through followers and a proxy", site.leases_kept([*site.followers(), site.start_proxy()], 20, ttl_s=9), 20
    leader = site.leader()
    try:
        succeeded = bool(leader.latency(leader.host, "get behind 30 uploads"))
    except RuntimeError as error:
        print(f"{site.product.name}: {error}")
        succeeded = False
    yield "large puts and the gets beside them succeed", succeeded, True
    yield "large puts cause no election", site.leader() is leader, True
    leader.host.unplug()
    leader.kill()
    yield "the others elect a leader", site.all_write(), True


def remote_learner_outlives_the_voters(site):
    far, voters = site.lan.hosts[-1], site.members
    far.slow_down(150 / 2)
    flags = {host: ["--listen-peer-urls=http://0.0.0.0:2380", f"--initial-advertise-peer-urls=http://{host.name}:2380"]
             for host in site.lan.hosts}
    peers = [f"m{host.number}=http://{host.name}:2380" for host in site.lan.hosts]
    for host in site.hosts:
        site.start_member(host, *flags[host], "--initial-cluster=" + ",".join(peers[:-1]))
    yield "the cluster forms", site.all_write(), True
    add = ("member", "add", "m4", "--learner", f"--peer-urls=http://{far.name}:2380")
    yield "the learner is added", eventually(lambda: site.tool(voters, *add).returncode == 0), True
    site.client(site.leader()).put("k", "the last write")
    site.start_member(far, *flags[far], "--initial-cluster=" + ",".join(peers), "--initial-cluster-state=existing")
    learner = site.members.pop()
    yield "it catches up", eventually(lambda: "the last write" in site.tool([learner], "get", "k", "--consistency=s").stdout), True
    for voter in voters:
        voter.host.unplug()
        voter.kill()
    snapshot = site.lan.directory / "backup.db"
    site.tool([learner], "snapshot", "save", snapshot)
    yield "its snapshot has the last write", snapshot.exists() and b"the last write" in snapshot.read_bytes(), True


GROUPS = {
    "brief": (renewals_with_few_local_ports, compose_file_without_advertised_peer_urls, dropped_ipv6, cluster_on_second_addresses,
              wildcard_certificate_and_second_ptr_record),
    "names": (silent_first_nameserver, silent_first_nameserver_through_nss, lost_member_whose_name_gets_no_answer, dns_outage,
              dead_first_address, wildcard_certificate_and_hosts_alias, first_search_domain_is_refused, link_local_addresses_with_a_zone,
              hosts_file_with_final_dots, name_moves_to_another_cluster_while_dns_is_slow),
    "addresses": reused_addresses.SCENARIOS,
    "failures": (member_returns_at_a_new_address, leader_vanishes, packet_loss, firewall_forgets_quiet_flows,
                 raised_peer_timeout_outlasts_an_outage),
    "proxies": (only_an_http_proxy_connects_the_hosts, http_proxy_that_refuses_everything),
    "delay": (distant_client_with_large_values, uploads_on_a_narrow_link, members_on_different_continents,
              remote_learner_outlives_the_voters, upload_on_a_very_narrow_link, tool_on_a_satellite_link),
    "leases": (ten_thousand_leases,),
    "endpoints": endpoint_names.SCENARIOS,
    "hosts": application_hosts.SCENARIOS,
}
GATEHOUSE_ONLY = {*GROUPS["endpoints"], *GROUPS["hosts"]}
SCENARIOS = {scenario.__name__: scenario for group in GROUPS.values() for scenario in group}
FORMS = "the cluster forms"


def observe(scenario, product):
    """{description: (result, expected)}, the error that ended the scenario or "", and the servers' logs.

    A scenario also ends early if its cluster does not form.
    """
    observations, failure = {}, ""
    size = 10 if scenario in GATEHOUSE_ONLY else 4  # room for a second cluster, or for seven proxies
    with tempfile.TemporaryDirectory(prefix="gatehouse-network-") as directory, \
            Lan(size, pathlib.Path(directory)) as lan, Deployment(product, lan) as site:
        try:
            for description, result, expected in scenario(site):
                observations[description] = result, expected
                if description == FORMS and not result:
                    break
            for member in site.members:
                if not member.killed():
                    member.check_alive()
        except (cluster.StartError, TimeoutError, RuntimeError) as error:
            failure = f"{type(error).__name__}: {error}"
        return observations, failure, "".join(f"==== {server.name}\n{cluster.tail(server.log())}\n" for server in site.servers)


def passes(scenario, ours, etcd):
    found, failure, logs = observe(scenario, ours)
    compared = scenario not in GATEHOUSE_ONLY
    reference, etcd_failure, etcd_logs = observe(scenario, etcd) if compared else ({}, "", "")
    if compared and not etcd_failure and not reference[FORMS][0]:
        etcd_failure = "its cluster does not form"
    failed = bool(failure)
    print(scenario.__name__)
    for description, (result, expected) in found.items():
        theirs = reference.get(description, (None,))[0]
        worse = result < expected or (theirs is not None and result < theirs)
        failed |= worse
        comparison = f"; etcd: {'not reached' if theirs is None else theirs}" if compared else ""
        print(f"  {'FAILED' if worse else 'ok':7}{description}: {result}{comparison}")
    if failure:
        print(f"  FAILED on Gatehouse: {failure}")
    if etcd_failure:
        print(f"  FAILED on etcd: {etcd_failure}\n{etcd_logs}", end="")
    print(logs if failed else "", end="", flush=True)
    return not failed and not etcd_failure


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_program_options(parser)
    parser.add_argument("names", nargs="+", choices=[*GROUPS, *SCENARIOS], metavar="NAME", help="a scenario, or a group of them")
    options = parser.parse_args()
    ours, etcd = enter_lab(options)
    results = [passes(scenario, ours, etcd) for name in options.names for scenario in GROUPS.get(name) or [SCENARIOS[name]]]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
