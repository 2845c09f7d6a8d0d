#!/usr/bin/env tests/python
"""Mirrors that make themselves, on a proxy with its defaults before a real member: a range that is read or watched much is
held, whatever is written past the proxy is seen, and what nobody uses or has no room is let go. And the copy on disk, which
a proxy that is started while no member answers has to tell from."""

import json
import sys
import threading
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for

import grpc

from tests.lib import etcd_grpc


def metric(proxy, name, **labels):
    return support.total(support.metrics(proxy.port), name, **labels)


def mirrors(proxy):
    """The items of /debug/mirrors by their range."""
    status, body = cluster.http_get(proxy.port, "/debug/mirrors")
    assert status == 200, body
    return {item.get("prefix", item.get("key")): item for item in json.loads(body)["items"]}


class Behind(Case):
    def setUp(self):
        super().setUp()
        self.members = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS)
        self.addCleanup(self.members.stop)
        self.members.start()
        self.direct = self.client(self.members.endpoints[0])

    def client(self, endpoint):
        client = etcd_grpc.Client(endpoint)
        self.addCleanup(client.close)
        return client


class ByUse(Behind):
    def test_a_hot_range_is_held_stays_right_and_goes_when_idle(self):
        proxy = self.proxy(self.members.endpoints, "--mirror-idle-timeout=2s", "--threads=2")
        keys = [f"/hot/{i}" for i in range(8)]
        settled = dict.fromkeys(keys, 0)  # the greatest value that surely is in the store
        wrong = []
        stop = threading.Event()

        def write():
            value = 0
            while not stop.is_set():
                value += 1
                for key in keys:
                    self.direct.put(key, str(value))
                    settled[key] = value

        def read(serializable):
            client = self.client(proxy.endpoint)
            seen = dict.fromkeys(keys, 0)
            while not stop.is_set():
                for key in keys:
                    least = 0 if serializable else settled[key]
                    value = int(client.value(key, serializable=serializable) or 0)
                    if value < max(least, seen[key]):
                        wrong.append(f"{key}: {value} after {seen[key]}, {least} was acknowledged, serializable: {serializable}")
                        stop.set()
                    seen[key] = value

        threads = [threading.Thread(target=write)] + [threading.Thread(target=read, args=(i % 2 == 0,)) for i in range(6)]
        for thread in threads:
            thread.start()
        try:
            wait_for(lambda: stop.is_set() or metric(proxy, "gatehouse_proxy_mirrors_by_use") == len(keys), "the mirrors")
            self.assertEqual({name: item["made_for"] for name, item in mirrors(proxy).items()}, dict.fromkeys(keys, "reads"))
            hits = metric(proxy, "etcd_grpc_proxy_cache_hits_total")
            wait_for(lambda: stop.is_set() or metric(proxy, "etcd_grpc_proxy_cache_hits_total") > hits + 2000, "answers from it")
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        self.assertEqual(wrong, [])
        self.assertGreater(sum(item["reads"] for item in mirrors(proxy).values()), 2000)
        wait_for(lambda: metric(proxy, "gatehouse_proxy_mirrors_by_use") == 0, "its end")
        self.assertEqual(metric(proxy, "gatehouse_proxy_mirrors_dropped_total", reason="idle"), len(keys))
        self.assertEqual(self.client(proxy.endpoint).value("/hot/0"), str(settled["/hot/0"]).encode())

    def test_many_watchers_are_one_at_the_member(self):
        proxy = self.proxy(self.members.endpoints, "--threads=2")
        watches = [self.client(proxy.endpoint).watch() for _ in range(20)]
        for watch in watches:
            self.assertTrue(watch.create("/jobs/", "/jobs0", prev_kv=True).created)
        wait_for(lambda: metric(proxy, "gatehouse_proxy_mirrors_by_use") == 1, "the mirror")
        self.assertEqual(mirrors(proxy)["/jobs/"]["made_for"], "watchers")
        revisions = []

        def put():
            revisions.append(self.direct.put("/jobs/a", str(len(revisions))).revision)
            return metric(proxy, "gatehouse_proxy_watchers", source="member") == 0

        wait_for(put, "all to be fed by the mirror")
        revisions += [self.direct.put("/jobs/a", "last").revision, self.direct.delete("/jobs/a").revision]
        self.assertEqual(metric(proxy, "gatehouse_proxy_upstream_watches"), 1)
        for watch in watches:
            events = watch.events(len(revisions))
            self.assertEqual([kv.mod_revision for _, kv, _ in events], revisions)
            self.assertEqual([bool(previous) for _, _, previous in events], [False] + [True] * (len(revisions) - 1))

    def test_the_least_used_one_has_to_make_room(self):
        proxy = self.proxy(self.members.endpoints, "--mirror-max-bytes=4MiB")
        client = self.client(proxy.endpoint)
        names = ["/a/", "/b/", "/big/"]
        for name, count in zip(names, (60, 60, 200)):
            for i in range(count):
                self.direct.put(f"{name}{i}", "x" * 10_000)

        def use(name, times):
            for _ in range(times):
                client.range(name, name[:-1] + "0", serializable=True)

        def held(name):
            return mirrors(proxy).get(name, {}).get("state") == "serving"

        # 0.6 of the 1 MiB that there is for such.
        wait_for(lambda: use("/a/", 5) or held("/a/"), "the first")
        wait_for(lambda: (first := mirrors(proxy)["/a/"])["used_ms_ago"] > 1500 and first["reads_a_second"] < 10, "its rate to decay")
        wait_for(lambda: use("/b/", 50) or (held("/b/") and not held("/a/")), "the second in its place")
        self.assertEqual(mirrors(proxy)["/a/"]["because"], "room")
        wait_for(lambda: use("/big/", 2) or mirrors(proxy).get("/big/", {}).get("because") == "large", "the one that is too large")
        self.assertTrue(held("/b/"))
        self.assertEqual(client.value("/big/7", serializable=True), b"x" * 10_000)


class OnDisk(Behind):
    def marked(self, client, key="/conf/k"):
        try:
            answer = client.range(key, serializable=True, timeout_s=1)
        except grpc.RpcError:
            return None
        return answer if "x-gatehouse-age" in answer.metadata else None

    def test_a_proxy_restarted_in_an_outage_tells_what_there_was(self):
        copies = self.scratch() / "copies"
        proxy = self.proxy(self.members.endpoints, "--mirror=/conf/", f"--mirror-dir={copies}", "--mirror-by-use=false",
                           "--health-check-interval=200ms")
        revision = self.direct.put("/conf/k", "v").revision
        self.direct.put("/elsewhere", "v")
        client = self.client(proxy.endpoint)
        wait_for(lambda: client.range("/conf/k", serializable=True).revision >= revision, "the mirror to have it")
        self.assertEqual(proxy.stop(), 0)
        file = next(copies.glob("*.mirror"))
        self.assertEqual((copies.stat().st_mode & 0o777, file.stat().st_mode & 0o777), (0o700, 0o600))

        stopped = time.monotonic()
        self.members.members[0].kill()
        proxy.start()
        client = self.client(proxy.endpoint)
        answer = wait_for(lambda: self.marked(client), "an answer from disk")
        self.assertEqual((answer.kvs[0].value, answer.metadata["x-gatehouse-source"]), (b"v", "mirror"))
        self.assertGreaterEqual(answer.revision, revision)
        age_s = int(answer.metadata["x-gatehouse-age"].removesuffix("ms")) / 1000
        self.assertLess(abs(age_s - (time.monotonic() - stopped)), 5)
        for refused in ({"serializable": False}, {"serializable": True, "metadata": [("x-gatehouse-max-staleness", "1ms")]}):
            with self.assertRaises(grpc.RpcError):
                client.range("/conf/k", timeout_s=1, **refused)
        with self.assertRaises(grpc.RpcError):
            client.range("/elsewhere", serializable=True, timeout_s=1)

        # Also after a crash: the file is still there. Then a member comes back, and is asked.
        proxy.kill()
        proxy.start()
        client = self.client(proxy.endpoint)
        wait_for(lambda: self.marked(client), "an answer from disk again")
        self.members.members[0].start()
        self.direct = self.client(self.members.endpoints[0])
        self.direct.put("/conf/k", "new")
        wait_for(lambda: metric(proxy, "gatehouse_proxy_cache_serving") == 1, "the mirror to serve")
        self.assertEqual(client.value("/conf/k"), b"new")

        # One that is damaged is no copy.
        self.assertEqual(proxy.stop(), 0)
        data = bytearray(file.read_bytes())
        data[-20] ^= 1
        file.write_bytes(data)
        self.members.members[0].kill()
        proxy.start()
        self.assertIn(f"{file} at offset ", self.assert_logs(proxy, "the mirror on disk cannot be used"))
        with self.assertRaises(grpc.RpcError):
            self.client(proxy.endpoint).range("/conf/k", serializable=True, timeout_s=2)

    def test_flags(self):
        code, _, error = cluster.command(support.PROXY, f"--mirror-dir={self.scratch()}")
        self.assertEqual(code, 1)
        self.assertIn("--mirror-dir needs --mirror", error)
        copies = self.scratch()
        self.proxy(self.members.endpoints, "--mirror=/conf/", f"--mirror-dir={copies}")
        code, _, error = cluster.command(support.PROXY, "--mirror=/conf/", f"--mirror-dir={copies}", "--listen-addr=127.0.0.1:0")
        self.assertEqual(code, 1)
        self.assertIn(f"--mirror-dir: lock {copies}/lock", error)


if __name__ == "__main__":
    support.main()
