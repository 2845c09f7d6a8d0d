#!/usr/bin/env tests/python
"""A forwarded watch in front of an etcd that loses revisions and keeps its cluster ID.
rewound_watches_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import shutil

from tests.e2e import support
from tests.e2e.auth_support import etcd_grpc
from tests.lib.cluster import EtcdCluster, ctl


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

    def test_a_restart_does_not(self) -> None:
        self.member.kill()
        self.member.start()
        ctl(self.member, "put", "k", "new")
        self.assertEqual(self.watch.events(1)[0][1].value, b"new")


if __name__ == "__main__":
    support.main()
