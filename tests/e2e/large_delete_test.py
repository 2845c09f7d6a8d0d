#!/usr/bin/env tests/python
"""A member streams a large deletion to its watchers, over every protocol and with etcd's results.

    large_delete_test.py [--proxy PROGRAM] [TEST]
"""

import concurrent.futures
import http.client
import json
import resource

import grpc

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.e2e.greedy_readers_test import messages_of
from tests.e2e.large_responses_test import LIST, REST_LIST, PausedCall, metric, port_of
from tests.lib import cluster, websocket
from tests.lib.etcd_grpc import COMPACT, REVOKE, TXN, WATCH, Answer, fields, message, one

KEYS = 6_000
WITH_PREVIOUS = message(f1=LIST + message(f6=True))
REST_WATCH = json.dumps({"create_request": {**REST_LIST, "prev_kv": True}})


def read_chunk(response):
    return response.fp.read(int(response.fp.readline(), 16) + 2)[:-2]


class LargeDelete(AuthCase):
    def filled(self, kind=cluster.OURS):
        """A member with 6 MB of keys under one lease, and its client."""
        self.keep(member := cluster.EtcdCluster(1, self.scratch(), ["--max-txn-ops=1000"], kind=kind).start().members[0])
        kv = self.client(member.endpoint)
        kv.call("/etcdserverpb.Lease/LeaseGrant", message(f1=3600, f2=7))
        puts = [message(f2=message(f1=b"/k/%05d" % i, f2=b"%05d" % i * 200, f3=7)) for i in range(KEYS)]
        for first in range(0, KEYS, 1000):
            kv.call(TXN, message(f2=puts[first:first + 1000]))
        return member, kv

    def open_http(self, member, *request, **more):
        self.addCleanup((connection := http.client.HTTPConnection(member.endpoint, timeout=60)).close)
        connection.request(*request, **more)
        return connection.getresponse()

    def test_a_revocation_equals_etcds(self):
        def observe(kind):
            member, kv = self.filled(kind)
            rest = self.open_http(member, "POST", "/v3/watch", REST_WATCH)
            rest.readline()
            watch = kv.stream(WATCH)
            watch.send(WITH_PREVIOUS)
            watch.receive()
            kv.call(REVOKE, message(f1=7))
            events = watch.receive() if kind == cluster.OURS else watch.receive(60)  # etcd 3.4 is slow on a busy machine
            return (fields(events)[11], json.loads(rest.readline())["result"]["events"],
                    one(kv.call("/etcdserverpb.Maintenance/HashKV", b"").fields, 2))
        for ours, etcds in zip(observe(cluster.OURS), observe(cluster.ETCD_34), strict=True):
            self.assertTrue(ours == etcds)  # too large for a diff

    def test_each_rest_message_is_one_chunk(self):
        for kind in (cluster.ETCD_34, cluster.OURS):
            member, kv = self.filled(kind)
            forwarding, mirroring = (self.proxy([member.endpoint], flag) for flag in ("--mirror-by-use=false", "--mirror=/k/"))
            self.wait_for_mirror(mirroring, '"serving"')
            watches = [self.open_http(server, "POST", "/v3/watch", REST_WATCH) for server in (member, forwarding, mirroring)]
            for _ in range(2):
                kv.put("/k/large", b"v" * 900_000)
            kv.delete("/k/", "/k0")
            for watch in watches:
                events = []
                while len(events) < KEYS + 3:
                    if chunk := read_chunk(watch).strip():  # etcd sends the line break separately
                        events += json.loads(chunk)["result"].get("events", [])
                self.assertEqual(sum("prev_kv" in event for event in events), KEYS + 2)

    def test_rest_messages_are_split_only_for_lack_of_memory(self):
        member, kv = self.filled()
        with cluster.sized_for(256 << 20):
            proxy = self.proxy([member.endpoint], "--threads=2", "--mirror-by-use=false")
        resource.prlimit(proxy.process.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
        for i in range(50):
            kv.put(f"/large/{i}", b"%02d" % i * 500_000)
        large = self.open_http(proxy, "POST", "/v3/watch?key=/large/&prefix&prev_kv")
        large.readline()
        before = cluster.memory(proxy, "VmHWM")
        kv.delete("/large/", "/large0")
        self.assertEqual(len(json.loads(large.readline())["result"]["events"]), 50)
        self.assertLess(cluster.memory(proxy, "VmHWM") - before, 25 << 20)

        # These fit only if they share a copy.
        watches = [self.open_http(proxy, "POST", "/v3/watch", REST_WATCH) for _ in range(20)]
        for watch in watches:
            read_chunk(watch)
        revision = kv.delete("/k/", "/k0").revision
        for watch in watches:
            self.assertEqual(len(json.loads(read_chunk(watch))["result"]["events"]), KEYS)

        # These differ, so memory runs short while they are collected.
        def count_events(first):
            watch = self.open_http(proxy, "POST", f"/v3/watch?key=/k/{first:05}&range_end=/k0&prev_kv&start_revision={revision}")
            watch.readline()
            return watch.readline().count(b'"prev_kv"')
        with concurrent.futures.ThreadPoolExecutor(20) as threads:
            self.assertEqual(list(threads.map(count_events, range(20))), [KEYS - first for first in range(20)])

    def test_a_range_compare_reaches_the_last_key(self):
        _, kv = self.filled()
        all_first_versions = message(f1=message(f3="/k/", f4=1, f64="/k0"))
        self.assertTrue(one(kv.call(TXN, all_first_versions).fields, 2))
        kv.put(b"/k/%05d" % (KEYS - 1), "second")
        self.assertFalse(one(kv.call(TXN, all_first_versions).fields, 2))

    def test_fragments_and_gzip(self):
        _, kv = self.filled()
        (watch := kv.watch()).create("/k/", "/k0", prev_kv=True, fragment=True)
        gzipped = kv.channel.stream_stream(WATCH)(iter([WITH_PREVIOUS]), timeout=60, compression=grpc.Compression.Gzip)
        next(gzipped)
        revision = kv.delete("/k/", "/k0").revision
        watch.ask_progress()
        frames = [watch.receive()]
        while frames[-1].fragment:
            frames.append(watch.receive())
        self.assertGreater(len(frames), 2)
        self.assertEqual(sum(len(frame.events) for frame in frames), KEYS)
        self.assertEqual(watch.receive().revision, revision)
        self.assertTrue(watch.create("other").created)
        kv.put("/k/next", "v")
        self.assertEqual([len(Answer(next(gzipped)).fields[11]) for _ in range(2)], [KEYS, 1])

    def test_a_paused_client_holds_little_and_outlasts_a_compaction(self):
        member, kv = self.filled()
        paused = PausedCall(self, member, WATCH, WITH_PREVIOUS)
        kv.delete("/k/", "/k0")
        support.wait_for(lambda: metric(member, "etcd_debugging_mvcc_events_total"), "the first events")
        kv.call(COMPACT, message(f1=kv.put("/k/next", "v").revision, f2=True))
        self.assertLess(metric(member, "gatehouse_client_memory_bytes"), 1 << 20)
        frames = (frame[11] for frame in messages_of(paused) if 11 in frame)
        self.assertEqual(sum(3 in fields(event) for event in next(frames)), KEYS)
        self.assertEqual(len(next(frames)), 1)

    def test_a_compaction_right_after_several_deletions_cancels_no_watcher(self):
        for kind in (cluster.ETCD_34, cluster.OURS):
            member, kv = self.filled(kind)
            paused = PausedCall(self, member, WATCH, WITH_PREVIOUS)
            first, *_ = [kv.delete("/k/", b"/k/%05d" % end).revision for end in range(1500, KEYS + 1, 1500)]
            compacted = kv.put("/k/next", "v").revision
            kv.call(COMPACT, message(f1=compacted, f2=True))
            kv.call("/etcdserverpb.Maintenance/Defragment", b"")
            (late := kv.watch()).create("/k/", "/k0", start=first)
            self.assertEqual(late.receive().compact_revision, compacted)
            events, frames = 0, messages_of(paused)
            while events < KEYS + 1:
                frame = next(frames)
                self.assertFalse(one(frame, 4), f"{kind} canceled the watcher")
                events += len(frame.get(11, []))
            self.assertEqual(events, KEYS + 1)

    def test_v2_waits_need_no_copy_of_the_revision(self):
        self.keep(member := cluster.EtcdCluster(1, self.scratch(), ["--enable-v2", "--max-txn-ops=1000"], kind=cluster.OURS).start().members[0])
        kv, proxy = self.client(member.endpoint), self.proxy([member.endpoint], "--enable-v2", "--mirror-by-use=false", "--threads=2")
        names = [f"a/{i:05}" for i in range(50_000)] + ["y/_1", "y/_2", "y/_3", "y/file", "z/1", "z/2", "z/3"]
        waits = {"d/a/49999?": ["a/49999"], "d/y?recursive=true&": ["y/file"], "d/z?recursive=true&stream=true&": names[-3:]}
        for through_v2 in (False, True):
            for first in range(0, len(names), 1000):
                kv.call(TXN, message(f2=[message(f2=message(f1="/v2/d/" + name, f2=b"v" * 500)) for name in names[first:first + 1000]]))
            before = cluster.memory(proxy, "VmHWM")
            index = f"wait=true&waitIndex={kv.put('elsewhere', 'v').revision + 1}"
            live = [(self.open_http(server, "GET", f"/v2/keys/{query}{index}"), keys)
                    for server in (member, proxy) for query, keys in waits.items()]
            if through_v2:
                self.assertEqual(self.open_http(member, "DELETE", "/v2/keys/d?recursive=true").status, 200)
            else:
                kv.delete("/v2/d/", "/v2/d0")
            for response, keys in live:
                expected = ["/d"] if through_v2 else ["/d/" + key for key in keys]
                self.assertEqual([json.loads(response.readline())["node"]["key"] for _ in expected], expected)
            kv.put("/v2/other", "later")
            for server in (member, proxy):
                self.assertEqual(json.load(self.open_http(server, "GET", f"/v2/keys/other?{index}"))["node"]["value"], "later")
            self.assertLess(cluster.memory(proxy, "VmHWM") - before, 48 << 20)
            if not through_v2:  # a stream that cannot take all of the events breaks, so it skips none
                with self.assertRaises((http.client.HTTPException, ConnectionError)):
                    self.open_http(member, "GET", f"/v2/keys/d?recursive=true&stream=true&{index}").read()

    def test_websocket_event_source_and_poll(self):
        member, kv = self.filled()
        with websocket.WebSocket(port_of(member), "/v3/watch") as socket:
            socket.send(REST_WATCH.encode())
            socket.receive()
            revision = kv.delete("/k/", "/k0").revision
            kv.put("/k/next", "v")
            line = socket.receive()[1]
            while (frame := socket.receive())[0] != websocket.TEXT:
                line += frame[1]
        self.assertEqual([len(json.loads(text)["result"]["events"]) for text in (line, frame[1])], [KEYS, 1])
        path = f"/v3/watch?key=/k/&prefix=true&prev_kv=true&start_revision={revision}"
        poll = self.open_http(member, "GET", path)
        self.assertEqual(poll.headers["x-gatehouse-next-revision"], str(revision + 1))
        self.assertTrue(poll.read() == line + b"\n")
        source = self.open_http(member, "GET", path, headers={"accept": "text/event-stream"})
        lines = [source.readline() for _ in range(7)]
        self.assertTrue(lines[3:] == [b"id: %d\n" % revision, b"data: " + line + b"\n", b"\n", b"id: %d\n" % (revision + 1)])


if __name__ == "__main__":
    support.main()
