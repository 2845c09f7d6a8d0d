#!/usr/bin/env tests/python
"""A forwarded watch in front of an etcd that loses revisions and keeps its cluster ID.
rewound_watches_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import pathlib
import shutil

from tests.e2e import support
from tests.e2e.auth_support import etcd_grpc
from tests.lib.cluster import EtcdCluster, ctl, wait_for


class RewoundCluster(support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.member = self.enterContext(EtcdCluster(1, self.scratch(), ["--heartbeat-interval=20", "--election-timeout=200"]))[0]
        ctl(self.member, "put", "k", "old")
        self.member.stop()
        self.copy = shutil.copytree(self.member.data_dir, self.scratch() / "copy")
        self.member.start()
        self.front = self.proxy([self.member.endpoint])
        self.client = self.enterContext(contextlib.closing(etcd_grpc.Client(self.front.endpoint)))
        self.watch = self.enterContext(contextlib.closing(self.client.watch()))
        self.watch.create("k")
        for _ in range(20):
            self.client.put("k", "lost")
        self.watch.events(20)

    def assert_canceled_at(self, revision: int) -> None:
        end = self.watch.receive()
        self.assertEqual((end.canceled, end.compact_revision), (True, revision + 1))

    def test_a_wipe_cancels_the_watch_as_compacted(self) -> None:
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.member.start()
        self.assert_canceled_at(1)

    def test_a_reverted_volume_cancels_the_watch_as_compacted(self) -> None:
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.copy.rename(self.member.data_dir)
        self.member.start()
        self.assert_canceled_at(2)

    def test_the_mirror_of_a_second_proxy_does_not_serve_what_was_lost(self) -> None:
        self.member.stop()
        current = self.member.data_dir.rename(self.scratch() / "current")
        self.copy.rename(self.member.data_dir)
        self.member.start()
        with contextlib.closing(etcd_grpc.Client(self.member.endpoint)) as direct:
            for _ in range(40):
                direct.put("other", "beyond the lost revisions")
        self.swap_data(current, self.copy)
        edge = self.proxy([self.proxy([self.member.endpoint]).endpoint], "--mirror=k")
        client = self.enterContext(contextlib.closing(etcd_grpc.Client(edge.endpoint)))

        def is_read_from_the_mirror() -> bool:
            self.assertEqual(client.value("k", end="l", serializable=True), b"lost")
            return bool(support.total(support.metrics(edge.port), "etcd_grpc_proxy_cache_hits_total"))

        wait_for(is_read_from_the_mirror, "the mirror")
        self.assertEqual(client.value("k", end="l"), b"lost")
        self.assertEqual(support.total(support.metrics(edge.port), "gatehouse_proxy_cache_forwarded_total", reason="old"), 1)
        self.swap_data(self.copy, current)
        self.assertEqual({client.value("k", end="l") for _ in range(50)}, {b"old"})
        wait_for(lambda: client.value("k", end="l", serializable=True) == b"old", "the mirror to be reloaded")

    def swap_data(self, new: pathlib.Path, former: pathlib.Path) -> None:
        self.member.stop()
        self.member.data_dir.rename(former)
        new.rename(self.member.data_dir)
        self.member.start()

    def test_a_restart_does_not(self) -> None:
        self.member.kill()
        self.member.start()
        ctl(self.member, "put", "k", "new")
        self.assertEqual(self.watch.events(1)[0][1].value, b"new")


if __name__ == "__main__":
    support.main()
