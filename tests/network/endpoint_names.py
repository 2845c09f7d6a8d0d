"""Scenarios of scenarios_test.py in which a proxy's only endpoint is a name, with several addresses, changing ones or none."""

import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import math
import re
import signal
import sys
import threading
import time

import grpc

from tests.lib import cluster, etcd_grpc
from tests.network.deployment import Deployment, eventually
from tests.network.hosts import DOMAIN, NAMESERVER, run

NAME = f"db.{DOMAIN}"
EXPOSURE_S = 5  # covers two health checks and several attempts to reconnect
FAILOVER_S = 15


def point_name_at(site, hosts, *options):
    """Gives NAME the addresses of these hosts. Every host keeps its own name."""
    own_names = {host.name: [host.address] for host in site.lan.hosts}
    site.lan.serve_names({**own_names, NAME: [host.address for host in hosts]}, *options)


def start_other_cluster(site, running):
    """Starts that many members of a second cluster of three, and returns its Deployment."""
    other = site.enter_context(Deployment(site.product, site.lan))
    other.hosts, other.servers = site.lan.hosts[3:6], site.servers
    urls = {host: f"http://{host.address}:2380" for host in other.hosts}
    for host in other.hosts[:running]:
        other.start_member(host, f"--listen-peer-urls={urls[host]}", f"--initial-advertise-peer-urls={urls[host]}",
                           "--initial-cluster=" + ",".join(f"m{each.number}={url}" for each, url in urls.items()))
    return other


def proxy_metrics(proxy):
    samples = (line.rpartition(" ") for line in (proxy.get("/proxy/metrics", decode=bytes.decode) or "").splitlines())
    return {series: float(value) for series, _, value in samples if series.startswith("gatehouse_proxy_")}


def on_new_connections(proxy, request):
    """Whether `request(client)` returns true on each of eight new connections, which spread over the proxy's threads."""
    try:
        for _ in range(8):
            with contextlib.closing(etcd_grpc.Client(proxy.endpoint)) as client:
                if not request(client):
                    return False
    except grpc.RpcError:
        return False
    return True


def endpoints_file(host, *others):
    """Writes a configuration that lists NAME and these endpoints, and returns the flag for it."""
    new = host.directory / "proxy.new"
    new.write_text(json.dumps({"endpoints": [f"{NAME}:2379", *others]}))
    return f"--config-file={new.rename(new.with_suffix('.yaml'))}"


def start_reloadable_proxy(site, *flags):
    host = site.lan.hosts[-1]
    proxy = site.launch("proxy", host, site.product.proxy, "grpc-proxy", "start", "--listen-addr=0.0.0.0:2379", "--advertise-client-url=",
                        f"--data-dir={site.lan.directory}/proxy", endpoints_file(host), *flags)
    cluster.wait_for(lambda: proxy.check_alive() and cluster.Proxy.READY in proxy.log(), "the proxy to start")
    return proxy


def accepts_other_cluster(proxy, uses_it):
    """A proxy stays with its cluster until its endpoints change. A closed port comes and goes, so that the name keeps its connections."""
    others = itertools.cycle((["127.0.0.1:1"], []))

    def told():
        endpoints_file(proxy.host, *next(others))
        proxy.process.send_signal(signal.SIGHUP)
        return eventually(uses_it, 2)

    return eventually(told, 30)


def serves(proxy):
    def writes_and_reads(client):
        client.put(proxy.host.name, "written", timeout_s=2)
        return client.value(proxy.host.name, timeout_s=2) == b"written"

    return on_new_connections(proxy, writes_and_reads)


@dataclasses.dataclass(frozen=True)
class Request:
    """A request that was answered."""

    connection: int
    began: float
    ended: float
    cluster_id: int


class Workload(contextlib.ExitStack):
    """Each connection repeatedly writes a new key, and reads the last key that any of them has written to the cluster in use."""

    CONNECTIONS = 16

    def __init__(self, proxy, new_cluster_id):
        super().__init__()
        self.requests = []
        self.missed_keys = []
        self._new_cluster_id = new_cluster_id
        self._last_keys = {}  # by cluster ID
        self._stopping = threading.Event()
        pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(self.CONNECTIONS))
        for connection in range(self.CONNECTIONS):
            self.callback(pool.submit(self._run, proxy, connection).result)
        self.callback(self._stopping.set)

    def all_answered_by(self, cluster_id):
        return len({request.connection for request in self.requests if request.cluster_id == cluster_id}) == self.CONNECTIONS

    def _run(self, proxy, connection):
        keys = (f"{connection}/{i}" for i in itertools.count())
        with contextlib.closing(etcd_grpc.Client(proxy.endpoint)) as client:
            while not self._stopping.wait(0.1):
                with contextlib.suppress(grpc.RpcError):
                    key = next(keys)
                    writer = self._record(connection, client.put, key, "written").cluster_id
                    self._last_keys[writer] = key
                    in_use = self._new_cluster_id if self._new_cluster_id in self._last_keys else writer
                    key = self._last_keys[in_use]
                    read = self._record(connection, client.range, key)
                    # The new cluster cannot have a key that was written to the old one.
                    changed_meanwhile = read.cluster_id == self._new_cluster_id != in_use
                    if not read.kvs and not changed_meanwhile:
                        self.missed_keys.append(key)

    def _record(self, connection, method, *arguments):
        began = time.monotonic()
        answer = method(*arguments, timeout_s=2)
        self.requests.append(Request(connection, began, time.monotonic(), answer.cluster_id))
        return answer


def least_connected_member(site, proxy):
    """Of the members to which the proxy is connected, the one whose loss affects the fewest of its threads."""
    sockets = run(*proxy.host.launcher, "ss", "--no-header", "--tcp", "--numeric", "state", "established", "dport", "2379")
    connections = collections.Counter(line.split()[-1] for line in sockets.splitlines())
    connected = [member for member in site.members if connections[member.endpoint]]
    return min(connected, key=lambda member: connections[member.endpoint])


def name_moves_while_the_old_cluster_runs(site):
    """All of the proxy's threads must change clusters together."""
    new = start_other_cluster(site, running=3)
    yield "the cluster forms", site.start() and new.all_write(), True
    old_id, new_id = (site.client(each.leader()).range("k").cluster_id for each in (site, new))
    point_name_at(site, site.hosts)
    proxy = start_reloadable_proxy(site, "--threads=4")
    with Workload(proxy, new_id) as workload:
        cluster.wait_for(lambda: workload.all_answered_by(old_id), "answers of the old cluster")
        point_name_at(site, new.hosts)
        least_connected_member(site, proxy).kill()
        eventually(lambda: workload.all_answered_by(new_id), 3 * EXPOSURE_S)
        for member in site.members:
            member.kill()
        moved = accepts_other_cluster(proxy, lambda: workload.all_answered_by(new_id))
    yield "without the old cluster, the new one answers on every connection", moved, True
    changed = min((request.ended for request in workload.requests if request.cluster_id == new_id), default=math.inf)
    late = sum(request.cluster_id == old_id and request.began > changed for request in workload.requests)
    yield f"the old cluster answers no request that began after the new one had answered ({late} found)", late == 0, True
    yield f"no read misses an acknowledged write ({len(workload.missed_keys)} found)", not workload.missed_keys, True


def first_address_fails(site, fail):
    """Proxies with a list of endpoints run beside those with the name, for comparison."""
    yield "the cluster forms", site.start(), True
    spare_hosts = iter(site.lan.hosts[len(site.hosts):])

    def start_proxies():
        by_name, by_list = next(spare_hosts), next(spare_hosts)
        # Unlike the nameserver, this file lists the addresses in a fixed order.
        by_name.write("hosts", "".join(f"{host.address} {NAME}\n" for host in site.hosts))
        return {"a list": site.start_proxy(host=by_list), "the name": site.start_proxy(host=by_name, names=[NAME])}

    running = start_proxies()
    cluster.wait_for(lambda: all(map(serves, running.values())), "the first requests")
    first, *others = site.members
    fail(first)
    cluster.wait_for(lambda: all(member.writes() for member in others), "the other members to write")
    for kind, proxy in running.items():
        yield f"a running proxy with {kind} serves", eventually(lambda proxy=proxy: serves(proxy), FAILOVER_S), True
    for kind, proxy in start_proxies().items():
        yield f"a new proxy with {kind} serves", eventually(lambda proxy=proxy: serves(proxy), FAILOVER_S), True


def first_address_of_a_name_is_frozen(site):
    yield from first_address_fails(site, lambda member: member.pause())


def first_address_of_a_name_is_cut_off_from_its_peers(site):
    rules = "tcp dport 2380 drop", "tcp sport 2380 drop"
    yield from first_address_fails(site, lambda member: member.host.filter_input(*rules))


def first_address_of_a_name_vanishes(site):
    yield from first_address_fails(site, lambda member: member.host.unplug())


def name_moves_to_a_cluster_with_a_member_down(site):
    new = start_other_cluster(site, running=2)
    yield "the cluster forms", site.start() and new.all_write(), True
    for deployment, value in ((site, "old"), (new, "new")):
        for key in ("mirrored", "forwarded"):
            site.client(deployment.leader()).put(key, value)
    point_name_at(site, site.hosts)
    proxy = start_reloadable_proxy(site, "--mirror=mirrored", "--mirror-by-use=false")

    def reads(key, expected, serializable):
        return on_new_connections(proxy, lambda client: client.value(key, serializable=serializable, timeout_s=2) == expected)

    def cache_hits():
        return proxy_metrics(proxy).get('gatehouse_proxy_cache_requests_total{result="hit"}')

    cluster.wait_for(lambda: reads("mirrored", b"old", True) and cache_hits(), "a read from the mirror")
    point_name_at(site, new.hosts)
    for member in site.members:
        member.kill()
    yield "the proxy reads the new data", accepts_other_cluster(proxy, lambda: reads("forwarded", b"new", False)), True
    for kind, serializable in (("serializable", True), ("linearizable", False)):
        current = eventually(lambda serializable=serializable: reads("mirrored", b"new", serializable), EXPOSURE_S)
        yield f"so does a {kind} read of a key that it had cached", current, True
    yield "it writes to the new cluster", serves(proxy) and site.client(new.leader()).value(proxy.host.name) == b"written", True


def name_does_not_exist_yet(site):
    window_s, host = 20, site.lan.hosts[-1]
    site.start_member(site.hosts[0])
    yield "the cluster forms", site.all_write(), True
    host.write("resolv.conf", f"nameserver {NAMESERVER}\n")
    point_name_at(site, [], "--log-queries", "--log-facility=-")
    proxy = site.start_proxy("--threads=4", names=[NAME])

    def queries():
        return len(re.findall(rf"query\[\w+\] \S+ from {re.escape(host.address)}$", site.lan.dnsmasq.log(), re.MULTILINE))

    cluster.wait_for(queries, "the first query")
    time.sleep(window_s)
    before = queries()
    time.sleep(window_s)
    count = queries() - before
    yield f"the proxy backs off to under one query a second ({count} in {window_s} s)", count < window_s, True
    point_name_at(site, site.hosts[:1])
    yield "it connects once the name exists", eventually(lambda: serves(proxy), 15), True


def counts_as_one_healthy_member(site, name):
    """The proxy runs on the member's host."""
    yield "the cluster forms", site.all_write(), True
    proxy, endpoint = site.start_proxy(host=site.hosts[0], port=23790, names=[name]), f"{name}:2379"
    yield "the proxy serves", eventually(lambda: serves(proxy), FAILOVER_S), True

    def health():
        return {series: value for series, value in proxy_metrics(proxy).items() if re.search(r"healthy.*endpoint=", series)}

    expected = {f'gatehouse_proxy_upstream_healthy{{endpoint="{endpoint}"}}': 1}
    steady = not eventually(lambda: health() != expected, EXPOSURE_S)
    yield f"the health metric stays one series with the configured name, at 1 ({health()})", steady, True
    # Debug pages are served only over loopback.
    fetch = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1], timeout=10).read().decode())"
    page = run(*proxy.host.launcher, sys.executable, "-c", fetch, f"http://127.0.0.1:{proxy.port}/debug/upstreams")
    shown = {item["endpoint"] for item in json.loads(page)["items"]}
    yield f"/debug/upstreams shows the configured name ({shown})", shown == {endpoint}, True
    levels = {json.loads(line)["level"] for line in proxy.log().splitlines() if line.startswith("{") and line.endswith("}")}
    yield "the log has no warning", levels == {"info"}, True


def localhost_with_a_closed_ipv6_address(site):
    host = site.hosts[0]
    host.write("hosts", "::1 localhost\n127.0.0.1 localhost\n")
    site.start_member(host, f"--listen-client-urls=http://127.0.0.1:2379,http://{host.address}:2379")
    yield from counts_as_one_healthy_member(site, "localhost")


def name_of_a_dual_stack_member(site):
    host = site.hosts[0]
    ipv6 = f"fd80::{host.number}"
    site.lan.serve_names({host.name: [host.address, ipv6]})
    site.start_member(host, f"--listen-client-urls=http://{host.address}:2379,http://[{ipv6}]:2379")
    yield from counts_as_one_healthy_member(site, host.name)


SCENARIOS = (name_moves_while_the_old_cluster_runs, first_address_of_a_name_is_frozen,
             first_address_of_a_name_is_cut_off_from_its_peers, first_address_of_a_name_vanishes,
             name_moves_to_a_cluster_with_a_member_down, name_does_not_exist_yet, localhost_with_a_closed_ipv6_address,
             name_of_a_dual_stack_member)
