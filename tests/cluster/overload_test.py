#!/usr/bin/env tests/python
"""Clients, neighbours and log readers that take more than their share do not stop the cluster."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import resource
import socket
import ssl
import subprocess
import time

from tests.cluster import support
from tests.cluster.support import Case
from tests.e2e import h2
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64

DEFAULT_TIMEOUTS = ["--heartbeat-interval=100", "--election-timeout=1000"]
FEW_DESCRIPTORS = ["prlimit", "--nofile=512", "--"]


def port_of(server):
    return int(server.endpoint.rpartition(":")[2])


def niceness(member, thread):
    found = set()
    for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # it has exited
            if (task / "comm").read_text().strip() == thread:
                found.add(os.getpriority(os.PRIO_PROCESS, int(task.name)))
    return found


class Overload(Case):
    def unstarted(self, *flags):
        return self.members_of([support.MEMBER_BINARY()] * 3, [*DEFAULT_TIMEOUTS, *flags], start=False)

    def flood(self, server):
        for _ in range(600):
            idle = socket.create_connection(("127.0.0.1", port_of(server)))
            self.addCleanup(idle.close)
            idle.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        wait_for(lambda: "not accepting connections" in server.log(), "descriptors to run short")

    def test_idle_connections_leave_descriptors_for_files_peers_and_probes(self):
        members = self.unstarted()
        for member in members:
            member.argv[:0] = FEW_DESCRIPTORS
        members.start()
        rest = Rest(members[0])
        rest("/v3/maintenance/status", {})
        for member in members:
            self.flood(member)
        for _ in range(70):
            rest("/v3/kv/put", {"key": b64("k"), "value": "A" * 1_400_000})
        members[2].kill()
        members[2].start()
        for member in members:
            wait_for(member.healthy, f"{member.name} to be healthy")
            self.assertEqual(cluster.http_get(port_of(member), "/livez"), (200, b"ok\n"))

    def test_a_flooded_proxy_reconnects_and_answers_probes(self):
        member = self.members(1)[0]
        proxy = cluster.Proxy([member.endpoint])
        proxy.command[:0] = FEW_DESCRIPTORS
        with proxy:
            member.kill()
            self.flood(proxy)
            member.start()
            wait_for(lambda: (cluster.http_get(proxy.port, "/readyz") or [0])[0] == 200, "the proxy to be ready", 20)

    def test_large_rest_lists_do_not_depose_the_leader(self):
        members = self.members(3)
        support.put_many(members.leader(), 100, size=1_000_000)
        members.hashes()
        leader = members.leader()
        term = members.status(leader)["raftTerm"]

        def size_of_list(_):
            connection = Rest(leader).connection
            connection.timeout = 120
            connection.request("POST", "/v3/kv/range", f'{{"key":"{b64("k")}","range_end":"{b64("l")}"}}')
            answer = connection.getresponse()
            return sum(map(len, iter(lambda: answer.read(1 << 20), b"")))
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            self.assertGreater(min(pool.map(size_of_list, range(6))), 133_000_000)
        self.assertEqual(members.status(leader)["raftTerm"], term)

    def test_peer_handshakes_run_at_normal_priority(self):
        members = self.unstarted()
        made = certificates.make(members.directory)
        for member in members:
            for peer in members:
                member.argv = [word.replace(peer.peer_url, peer.peer_url.replace("http", "https")) for word in member.argv]
            member.argv += [f"--peer-cert-file={made.cert}", f"--peer-key-file={made.key}", f"--peer-trusted-ca-file={made.ca}",
                            "--peer-client-cert-auth"]
            member.spawn()
        seen = set()
        wait_for(lambda: seen.update(niceness(members[0], "tls-handshake")) or (seen and "ready to serve" in members[0].log()),
                 "the cluster to form")
        self.assertEqual(seen, {os.getpriority(os.PRIO_PROCESS, 0)})

    def test_tls_clients_connect_beside_busy_neighbors(self):
        members = self.members_of([support.MEMBER_BINARY()], DEFAULT_TIMEOUTS, start=False)
        member, made, port = members[0], certificates.make(members.directory), cluster.free_port()
        one_cpu = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
        member.argv = [*one_cpu, *member.argv, f"--listen-client-urls={member.client_url},https://127.0.0.1:{port}",
                       f"--cert-file={made.cert}", f"--key-file={made.key}"]
        member.start()
        term = members.status(member)["raftTerm"]
        for _ in range(10):
            neighbor = self.enterContext(subprocess.Popen([*cluster.DIE_WITH_PARENT, *one_cpu, "sh", "-c", "while :; do :; done"]))
            self.addCleanup(neighbor.kill)
        context = ssl.create_default_context(cafile=made.ca)

        def connect(_):
            with socket.create_connection(("127.0.0.1", port), 60) as plain, context.wrap_socket(plain, server_hostname="127.0.0.1"):
                return niceness(member, "tls-handshake")
        with concurrent.futures.ThreadPoolExecutor(30) as pool:
            self.assertEqual(set().union(*pool.map(connect, range(30))), {os.getpriority(os.PRIO_PROCESS, 0)})
        self.assertEqual(members.status(member)["raftTerm"], term)

    def test_logs_that_nobody_reads(self):
        members = self.unstarted()
        for member in members:
            member.process = subprocess.Popen([*cluster.DIE_WITH_PARENT, *member.argv], stderr=subprocess.PIPE)
        for member in members:
            wait_for(member.healthy, f"{member.name} to be healthy")
            for _ in range(400):  # each logs the unknown name
                self.assertEqual(cluster.http_get(member.health_port, "/livez?exclude=" + "x" * 4000), (200, b"ok\n"))
            self.assertGreater(self.metric(member, "gatehouse_log_dropped_lines_total"), 0)
        members.leader().kill()
        survivor = members.running()[0]
        wait_for(lambda: support.etcdctl(survivor, "put", "k", "v")[0] == 0, "a write")
        self.assertEqual(survivor.stop(), -15)

    def test_slow_requests_do_not_flood_the_log(self):
        member = self.members(1, "--warning-unary-request-duration=1us", "--warning-apply-duration=1ns")[0]
        began = time.monotonic()
        support.put_many(member, 1000)
        member.stop()
        intervals = 2 + (time.monotonic() - began) // 10
        for message in ("request stats", "apply request took too long"):
            self.assertIn(member.log().count(message), range(100, int(100 * intervals) + 1), message)

    def test_cancellations_do_not_cost_a_proxy_its_connection(self):
        member = self.members(1)[0]
        streams = range(1, 1000, 2)
        observe = b"".join(h2.grpc_request(stream, "/v3electionpb.Election/Observe", b"\x0a\x01e") for stream in streams)
        cancel = b"".join(h2.frame(h2.RST_STREAM, 0, stream, b"\0\0\0\x08") for stream in streams)

        def total(series):
            page = cluster.http_get(member.health_port, "/metrics")[1].decode()
            return sum(map(float, re.findall(rf"(?m)^{series}\S* (\S+)$", page)))

        def observers(counter):
            return total(rf'grpc_server_{counter}_total\S*grpc_method="Observe"')

        with cluster.Proxy([member.endpoint], flags=["--threads=1"]) as proxy:
            for calls in range(len(streams), 20_001, len(streams)):
                with socket.create_connection(("127.0.0.1", proxy.port)) as sock:
                    client = h2.Connection(sock)
                    client.send(observe)
                    wait_for(lambda calls=calls: observers("started") >= calls, "the calls to reach the member", 15)
                    client.send(cancel)
            wait_for(lambda: observers("handled") >= observers("started"), "the member to end the calls", 15)
            self.assertEqual(total('gatehouse_limits_reached_total{limit="frames"'), 0)

    def test_a_lease_does_not_wait_long_behind_many_others(self):
        member = self.members(1)[0]
        body = member.directory / "grant.json"
        body.write_text('{"TTL":2}')
        subprocess.run(["h2load", "-n50000", "-m200", "-d", body, f"{member.client_url}/v3/lease/grant"], check=True,
                       stdout=subprocess.DEVNULL, timeout=120)
        self.assertEqual(self.metric(member, "etcd_debugging_lease_granted_total"), 50_000)
        rest = Rest(member)
        rest("/v3/kv/put", {"key": b64("last"), "lease": rest("/v3/lease/grant", {"TTL": 3})["ID"]})
        wait_for(lambda: "kvs" not in rest("/v3/kv/range", {"key": b64("last")}), "the lease to expire", 15)

    def keep_alive(self, server, ttl):
        lease = self.ctl(server, "lease", "grant", ttl).split()[1]
        self.ctl(server, "put", "alive", "1", f"--lease={lease}")
        holder = cluster.Daemon("holder", [cluster.oracle_bin() / "etcdctl", "--endpoints", server.endpoint, "lease", "keep-alive",
                                           lease], server.directory)
        self.keep(holder)
        holder.spawn()

    def test_frequent_elections_keep_only_renewed_leases(self):
        members = self.members(3, *DEFAULT_TIMEOUTS, "--feature-gates=LeaseCheckpoint=true")
        self.keep_alive(members[0], 8)
        self.ctl(members[0], "put", "dead", "1", "--lease=" + self.ctl(members[0], "lease", "grant", 8).split()[1])
        for _ in range(8):
            members.make_leader(members.followers()[0])
            time.sleep(3.7)
            if not self.ctl(members[0], "get", "dead"):
                break
        self.assertEqual(self.ctl(members[0], "get", "", "--prefix", "--keys-only"), "alive")

    def test_a_leader_that_was_paused_revokes_no_live_lease(self):
        members = self.members(3)
        leader, follower = members.leader(), members.followers()[0]
        self.keep_alive(follower, 6)
        leader.pause()
        time.sleep(7)
        leader.resume()
        wait_for(lambda: support.etcdctl(leader, "put", "k", "v")[0] == 0, "the former leader to follow")
        self.assertEqual(self.ctl(follower, "get", "alive"), "alive\n1")


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    support.main()
