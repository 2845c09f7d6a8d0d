#!/usr/bin/env tests/python
"""What etcd's own grpc-proxy does not survive, does not take or does not have, and ours does."""

import itertools
import queue

from tests.e2e import support
from tests.e2e.beside_etcd import SOON_S, BesideEtcd
from tests.lib import cluster, etcd_grpc
from tests.lib.etcd_grpc import grpc, message
from tests.lib.etcd_rest import try_post


class Faults(BesideEtcd):
    def test_a_watcher_that_pauses_goes_on(self):
        def check(proxy, member):
            requests = queue.Queue()
            requests.put(message(f1=message(f1="k")))
            calls = proxy.channel.stream_stream(etcd_grpc.WATCH)(iter(requests.get, None), timeout=60)
            next(calls)
            count = 2000
            for i in range(count):
                member.put("k", str(i).encode() + b" " * 10_000)
            seen = []
            try:
                while len(seen) < count:
                    seen += [int(kv.value) for _, kv, _ in etcd_grpc.WatchAnswer(next(calls)).events]
            except (grpc.RpcError, StopIteration):
                return f"it ended after {len(seen)} events"
            return None if seen == list(range(count)) else "not all events once and in order"
        self.both(check)

    def test_who_wants_a_leader_is_told_when_there_is_none(self):
        def check(proxy, member):
            wanted = [("hasleader", "true")]
            watch, keep_alive = proxy.watch(wanted), proxy.stream(etcd_grpc.KEEP_ALIVE, wanted)
            watch.create("k")
            keep_alive.send(message(f1=member.grant(60)))
            keep_alive.receive()
            for other in self.behind.members[1:]:
                other.kill()
            streams = [watch.stream, keep_alive]
            self.until(lambda: all(stream.error for stream in streams), 4 * SOON_S)
            ends = [stream.error and stream.error.details() for stream in streams]
            return None if ends == ["etcdserver: no leader"] * 2 else ends
        self.both(check, members=3, relayed=True)  # the proxy knows of the one that is left only

    def test_ranges_asked_once_take_no_memory_for_ever(self):
        def check(proxy, member):
            ask = proxy.channel.unary_unary(etcd_grpc.RANGE)
            numbers = itertools.count()

            def read(rounds):
                for _ in range(rounds):
                    calls = [ask.future(message(f1=b"%d" % next(numbers) + b"k" * 20_000, f7=True)) for _ in range(100)]
                    for call in calls:
                        call.result()
                return support.total(support.metrics(self.port), "process_resident_memory_bytes")
            full = read(24)  # more than any cache of 2048 answers
            growth = read(24) - full
            return None if growth < 50e6 else f"{growth / 1e6:.0f} MB more after as many more"
        self.both(check)

    def test_a_request_may_be_as_large_as_the_members_take(self):
        def check(proxy, member):
            try:
                proxy.put("k", "x" * 5_000_000)
            except grpc.RpcError as error:
                return error.details()
            return None
        self.both(check, flags=["--max-request-bytes=8388608"], proxy_flags=["--max-send-bytes=8388608"],
                  our_flags=["--max-request-bytes=8388608"])

    def test_an_empty_operation_ends_nothing(self):
        def check(proxy, member):
            try:
                proxy.call(etcd_grpc.TXN, message(f2=b""), timeout_s=SOON_S)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.INVALID_ARGUMENT:
                    return str(error)
            return None if self.daemons[-1].alive() else "the proxy has ended"
        self.both(check)

    def test_a_namespace_has_locks_in_it(self):
        def check(proxy, member):
            proxy.call("/v3lockpb.Lock/Lock", message(f1="l", f2=proxy.grant(60)))
            return None if member.range("ns/l/", "ns/l0").count == 1 else "the lock is outside"
        self.both(check, proxy_flags=["--namespace=ns/"])

    def test_rest(self):
        def check(proxy, member):
            member.put("k", "v")
            try:
                status, answer = support.get(self.port, "k")
            except ValueError:
                return "no JSON"
            if status != 200 or answer["count"] != "1":
                return answer
            watch = support.RestWatch(self.port, "k")
            member.put("k", "w")
            return None if watch.created["result"]["created"] and watch.read()["result"]["events"] else "no events"
        self.both(check)

    def test_members_have_their_ids(self):
        def check(proxy, member):
            answer = proxy.call("/etcdserverpb.Cluster/MemberList", b"")
            members = [etcd_grpc.fields(each) for each in answer.fields[2]]
            return None if members[0].get(1) and members[0].get(3) and answer.cluster_id else members
        self.both(check, proxy_flags=["--advertise-client-url=10.0.0.1:23790"])

    def test_metrics_of_members_outlive_a_member(self):
        def check(proxy, member):
            page = cluster.http_get(self.port, "/metrics")[1].decode()
            asked = next(m for m in self.behind.members if f'server_id="{self.id_of(m)}"' in page)
            asked.kill()
            if not self.until(lambda: (cluster.http_get(self.port, "/metrics") or (0,))[0] == 200):
                return "none any more"
            return None
        self.both(check, members=3)

    @staticmethod
    def id_of(member):
        status, answer = try_post(int(member.endpoint.rpartition(":")[2]), "/v3/maintenance/status")
        assert status == 200, answer
        return f"{int(answer['header']['member_id']):x}"

    def test_without_members_what_was_read_otherwise_is_still_there(self):
        def check(proxy, member):
            for i in range(3):
                member.put(f"c/{i}", "v")
            cluster.wait_for(lambda: proxy.range("c/", "c0", serializable=True).count == 3, "the keys")
            self.behind.members[0].kill()
            try:
                return None if proxy.value("c/1", serializable=True, timeout_s=SOON_S) == b"v" else "another value"
            except grpc.RpcError as error:
                return error.code().name
        self.both(check)


if __name__ == "__main__":
    support.main()
