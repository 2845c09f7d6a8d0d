#!/usr/bin/env tests/python
"""Members that freeze or vanish while streams are on them: the proxy's streams go on elsewhere, within the time in which
its calls do, and tell each event once.    frozen_members_test.py [--proxy PROGRAM] [TEST]"""

import base64
import http.client
import itertools
import threading
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.lib.relay import Relay

# The proxy's probes find a silent member within two intervals; the rest is for elections, on a busy machine.
PROBES = "--health-check-interval=500ms"
PATIENCE_S = 20.0
LEADERLESS_S = 3.0  # after which the proxy ends a stream that requires a leader
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
OBSERVE = "/v3electionpb.Election/Observe"
HAS_LEADER = [("hasleader", "true")]


def port_of(endpoint):
    return int(endpoint.rpartition(":")[2])


def leads(member):
    _, status = try_post(port_of(member.endpoint), "/v3/maintenance/status", {}, PATIENCE_S)
    return status.get("leader") == status["header"]["member_id"]


def write_once(endpoints, key):
    """Creates `key`; once, though a try without an answer is followed by others. Returns its revision."""
    body = {"compare": [{"key": b64(key), "target": "CREATE", "create_revision": "0"}],
            "success": [{"request_put": {"key": b64(key), "value": b64(key)}}],
            "failure": [{"request_range": {"key": b64(key)}}]}

    def write():
        for endpoint in endpoints:
            try:
                status, answer = try_post(port_of(endpoint), "/v3/kv/txn", body, 1.0)
            except (OSError, ValueError, http.client.HTTPException):
                continue
            if status == 200:
                return answer
        return None
    return wait_for(write, f"{key} to be written", PATIENCE_S)


class Told:
    """The keys that a watcher is told, in order; read by a thread of its own."""

    def __init__(self, name, read):
        self.name, self.keys, self.end = name, [], None
        self._read = read
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        try:
            while (keys := self._read()) is not None:
                self.keys += keys
            self.end = "the end of its stream"
        except Exception as error:  # noqa: BLE001  whatever it is, the test tells it
            self.end = repr(error)


def of_grpc(name, endpoint, metadata=(), **create):
    watch = etcd_grpc.Client(endpoint).watch(metadata)
    created = watch.create("/k/", "/k0", **create)
    assert created, watch.stream.error

    def read():
        answer = watch.receive(timeout_s=600)
        return None if answer is None or answer.canceled else [kv.key for _, kv, _ in answer.events]
    return Told(name, read)


def of_rest(name, endpoint):
    watch = support.RestWatch(port_of(endpoint), "/k/", "/k0", timeout_s=600)

    def read():
        line = watch.read()
        if line is None or "error" in line:
            return None
        events = line["result"].get("events", [])
        return [base64.b64decode(event["kv"]["key"]) for event in events]
    return Told(name, read)


class Streams:
    """The tests, for clusters of one kind."""

    kind = ""
    etcd = None

    @classmethod
    def setUpClass(cls):
        cls.etcd = cluster.EtcdCluster(3, support.WORK / cls.kind, kind=cls.kind).start()
        cls.addClassCleanup(cls.etcd.stop)

    def setUp(self):
        super().setUp()
        self.addCleanup(self.heal)

    def heal(self):
        for member in self.etcd.members:
            member.resume()
        for member in self.etcd.members:
            wait_for(member.healthy, f"{member.name} to be healthy")

    def others(self, member):
        return [other.endpoint for other in self.etcd.members if other is not member]

    def test_watches_leave_each_member_that_freezes(self):
        with_mirror = self.proxy(self.etcd.endpoints, PROBES, "--mirror=/k/")
        by_use = self.proxy(self.etcd.endpoints, PROBES)
        plain = self.proxy(self.etcd.endpoints, PROBES, "--mirror-by-use=false")
        wait_for(lambda: support.metrics(with_mirror.port).get('gatehouse_proxy_cache_serving{prefix="/k/"}') == 1,
                 "the mirror to serve")
        watchers = []
        for name, proxy in (("a mirror", with_mirror), ("no mirror yet", by_use), ("no mirrors", plain)):
            watchers += [of_grpc(f"{name}, gRPC", proxy.endpoint), of_rest(f"{name}, REST", proxy.endpoint),
                         of_grpc(f"{name}, hasleader", proxy.endpoint, HAS_LEADER),
                         of_grpc(f"{name}, fragments", proxy.endpoint, fragment=True, prev_kv=True)]
        written = []
        for round_, member in enumerate(self.etcd.members * 2):
            member.pause()
            key = f"/k/{self.kind}-{round_}"
            write_once(self.others(member), key)
            written.append(key.encode())
            for watcher in watchers:
                wait_for(lambda at=watcher: len(at.keys) >= len(written) or at.end,
                         f"{watcher.name}: {key} while {member.name} is frozen", PATIENCE_S)
            member.resume()
            wait_for(member.healthy, f"{member.name} to be healthy")
        # What members that were frozen had still to say would come before this.
        write_once(self.etcd.endpoints, f"/k/{self.kind}-last")
        written.append(f"/k/{self.kind}-last".encode())
        for watcher in watchers:
            wait_for(lambda at=watcher: written[-1] in at.keys or at.end, f"{watcher.name}: the last key", PATIENCE_S)
            self.assertIsNone(watcher.end, watcher.name)
            self.assertEqual(watcher.keys, written, watcher.name)

    def test_keep_alives_leave_each_member_that_freezes(self):
        proxy = self.proxy(self.etcd.endpoints, PROBES)
        client = etcd_grpc.Client(proxy.endpoint)
        lease = client.grant(300)
        streams = [client.stream(KEEP_ALIVE), client.stream(KEEP_ALIVE, HAS_LEADER)]
        for member in [None, *self.etcd.members]:
            led, began = member and leads(member), time.monotonic()
            if member:
                member.pause()
            long_election = False
            for stream in streams:
                stream.send(etcd_grpc.message(f1=lease))
                answer = stream.receive(PATIENCE_S)
                if stream is streams[0]:
                    long_election = led and time.monotonic() - began >= LEADERLESS_S
                elif long_election and answer is None:  # split votes: this stream asked to be told
                    self.assertIn("etcdserver: no leader", str(stream.error))
                    streams[1] = client.stream(KEEP_ALIVE, HAS_LEADER)
                    streams[1].send(etcd_grpc.message(f1=lease))
                    answer = streams[1].receive(PATIENCE_S)
                self.assertIsNotNone(answer, (member and member.name, stream.error))
                self.assertEqual(etcd_grpc.one(etcd_grpc.fields(answer), 3), 300)
            if member:
                member.resume()
                wait_for(member.healthy, f"{member.name} to be healthy")

    def test_observers_leave_each_member_that_freezes(self):
        proxy = self.proxy(self.etcd.endpoints, PROBES)
        client = etcd_grpc.Client(self.etcd.endpoints[0])
        name = f"/seat/{self.kind}"
        lease = client.grant(300)
        leader = etcd_grpc.fields(client.channel.unary_unary("/v3electionpb.Election/Campaign")(
            etcd_grpc.message(f1=name, f2=lease, f3="first")))[2][0]
        observer = etcd_grpc.Client(proxy.endpoint).stream(OBSERVE)
        observer.send(etcd_grpc.message(f1=name))
        observer.half_close()
        told = [etcd_grpc.Kv(etcd_grpc.fields(observer.receive())[2][0])]
        said = [b"first"]
        for member in self.etcd.members:
            member.pause()
            value = f"while {member.name} is frozen"
            body = {"leader": {"name": b64(name), "key": b64(etcd_grpc.fields(leader)[2][0]), "lease": str(lease),
                               "rev": str(etcd_grpc.one(etcd_grpc.fields(leader), 3))}, "value": b64(value)}

            def proclaim(member=member, body=body):
                for endpoint in self.others(member):
                    try:
                        if try_post(port_of(endpoint), "/v3/election/proclaim", body, 5.0)[0] == 200:
                            return True
                    except OSError:
                        pass
                return False
            wait_for(proclaim, "the proclamation", PATIENCE_S)
            said.append(value.encode())
            while told[-1].value != said[-1]:
                answer = observer.receive(PATIENCE_S)
                self.assertIsNotNone(answer, observer.error)
                told.append(etcd_grpc.Kv(etcd_grpc.fields(answer)[2][0]))
            member.resume()
            wait_for(member.healthy, f"{member.name} to be healthy")
        revisions = [pair.mod_revision for pair in told]
        self.assertEqual(revisions, sorted(set(revisions)), "told twice, or out of order")
        # A proclamation whose answer was lost has been made again.
        self.assertEqual([value for value, _ in itertools.groupby(pair.value for pair in told)], said)

    def test_streams_leave_a_host_that_vanishes(self):
        """Its connections stay open, and nothing comes from there any more, neither data nor an end."""
        with Relay(self.etcd.endpoints[0]) as first, Relay(self.etcd.endpoints[1]) as second:
            proxy = self.proxy([first.endpoint, second.endpoint], PROBES, "--mirror=/mirrored/")
            watcher = of_grpc("watcher", proxy.endpoint)
            for i, relay in enumerate((first, second, first)):
                relay.hold()
                key = f"/k/{self.kind}-vanished-{i}"
                write_once(self.etcd.endpoints, key)
                wait_for(lambda i=i: len(watcher.keys) > i or watcher.end, f"{key} to be told", PATIENCE_S)
                relay.cut()  # or what was held back would come
                relay.release()
                relay.mend()
            self.assertEqual(watcher.keys, [f"/k/{self.kind}-vanished-{i}".encode() for i in range(3)])

    def test_a_watcher_that_wants_a_leader_hears_that_there_is_none(self):
        proxies = [self.proxy(self.etcd.endpoints, PROBES, "--mirror=/k/"),
                   self.proxy(self.etcd.endpoints, PROBES, "--mirror-by-use=false")]
        streams = []
        for proxy in proxies:
            client = etcd_grpc.Client(proxy.endpoint)
            for key in ("/k/", "/elsewhere/"):
                watch = client.watch(HAS_LEADER)
                watch.create(key, key[:-1] + "0")
                streams.append((key, watch))
        for member in self.etcd.members[:2]:
            member.pause()
        for key, watch in streams:
            self.assertIsNone(watch.receive(PATIENCE_S), key)
            self.assertEqual(watch.stream.error.details(), "etcdserver: no leader", key)

    def test_a_proxy_that_has_never_seen_a_leader_says_so_whatever_the_outage_wait(self):
        member, *others = self.etcd.members
        lease = etcd_grpc.Client(member.endpoint).grant(300)
        for other in others:
            other.pause()
        wait_for(lambda: support.metrics(member.health_port, "/metrics")["etcd_server_has_leader"] == 0, "the leader to be lost")
        client = etcd_grpc.Client(self.proxy([member.endpoint], "--outage-wait=1h").endpoint)
        watch, renewals = client.watch(HAS_LEADER), client.stream(KEEP_ALIVE, HAS_LEADER)
        renewals.send(etcd_grpc.message(f1=lease))
        self.assertIsNone(watch.create("/k/", "/k0"))
        self.assertIsNone(renewals.receive(PATIENCE_S))
        for stream in (watch.stream, renewals):
            self.assertEqual(stream.error.details(), "etcdserver: no leader")


class StockEtcd(Streams, Case):
    kind = cluster.ETCD_34


class Ours(Streams, Case):
    kind = cluster.OURS


if __name__ == "__main__":
    support.main()
