#!/usr/bin/env tests/python
"""Large revisions and large pages pass through a proxy that has little memory."""

import resource

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.e2e.greedy_readers_test import messages_of
from tests.e2e.large_responses_test import PausedCall
from tests.lib import cluster
from tests.lib.etcd_grpc import TXN, WATCH, message

FORWARDING = "--mirror-by-use=false"
VALUE = bytes(range(250)) * 2000
KEYS = [b"/jobs/%03d" % i for i in range(100)]


class LargeEvents(AuthCase):
    def deploy(self, *flags):
        self.member = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS).start().members[0]
        self.keep(self.member)
        kv = self.client(self.member.endpoint)
        prefix = b"/ns" if "--namespace=/ns" in flags else b""
        for key in KEYS:
            kv.put(prefix + key, VALUE)
        with cluster.sized_for(256 << 20):
            proxy = self.proxy([self.member.endpoint], "--threads=2", *flags)
        resource.prlimit(proxy.process.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
        if FORWARDING not in flags:
            self.wait_for_mirror(proxy, '"serving"')
        return proxy

    def check_delete(self, *flags):
        proxy = self.deploy(*flags)
        client = self.client(proxy.endpoint)
        paused = PausedCall(self, proxy, WATCH, message(f1=message(f1="/jobs/", f2="/jobs0", f6=True)))
        watch = client.watch()
        watch.create("/leader")
        for fragment in (False, True):
            watch.create("/jobs/", "/jobs0", prev_kv=True, fragment=fragment)
        before = cluster.memory(proxy, "VmHWM")
        client.delete("/jobs/", "/jobs0")
        client.put("/leader", "me")

        received = {}
        for _ in range(3):
            answers = [watch.receive()]
            while answers[-1].fragment:
                answers.append(watch.receive())
            (watch_id,) = {answer.watch_id for answer in answers}
            self.assertEqual(len(answers) > 1, watch_id == 2)
            received[watch_id] = [(kv.key, old and (old.key, old.value == VALUE)) for answer in answers for _, kv, old in answer.events]
        deleted = [(key, (key, True)) for key in KEYS]
        self.assertEqual(received, {0: [(b"/leader", None)], 1: deleted, 2: deleted})
        self.assertEqual(len(next(frame[11] for frame in messages_of(paused) if 11 in frame)), len(KEYS))
        self.assertLess(cluster.memory(proxy, "VmHWM") - before, 25 << 20)

    def test_forwarded(self):
        self.check_delete(FORWARDING)

    def test_forwarded_in_a_namespace(self):
        self.check_delete(FORWARDING, "--namespace=/ns")

    def test_mirrored(self):
        self.check_delete("--mirror=/jobs/")

    def test_mirrored_in_a_namespace(self):
        self.check_delete("--mirror=/jobs/", "--namespace=/ns")

    def test_a_revision_beyond_the_mirrors_window(self):
        client = self.client(self.deploy("--mirror=/jobs/").endpoint)
        keys = KEYS + [b"/jobs/more/%02d" % i for i in range(40)]
        for key in keys[len(KEYS):]:
            client.put(key, VALUE)
        watch = client.watch()
        watch.create("/jobs/", "/jobs0", prev_kv=True)
        client.delete("/jobs/", "/jobs0")
        self.assertEqual(client.range("/jobs/", "/jobs0", serializable=True).count, 0)
        self.assertEqual([old.key for _, _, old in watch.receive().events], keys)
        client.put("/jobs/next", "v")
        self.assertEqual([kv.key for _, kv, _ in watch.receive().events], [b"/jobs/next"])

    def test_many_keys_are_deleted_and_compacted(self):
        client = self.client(self.deploy("--mirror=/small/").endpoint)
        keys = [b"/small/%040d" % i for i in range(40_000)]
        for at in range(0, len(keys), 128):
            client.call(TXN, b"".join(message(f2=message(f2=message(f1=key))) for key in keys[at:at + 128]))
        watch, untouched = client.watch(), client.watch()
        watch.create("/small/", "/small0")
        untouched.create("/small/next")
        client.delete("/small/", "/small0")
        client.compact(client.put("/small/next", "v").revision)
        self.assertTrue([kv.key for _, kv, _ in watch.events(len(keys) + 1)] == [*keys, b"/small/next"])
        self.assertEqual([kv.key for _, kv, _ in untouched.events(1)], [b"/small/next"])


if __name__ == "__main__":
    support.main()
