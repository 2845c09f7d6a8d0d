#!/usr/bin/env tests/python
"""SIGHUP reopens log files.    log_reopen_test.py [--proxy PROGRAM] [TEST]"""

import signal

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import wait_for


class Reopen(support.Case):
    def setUp(self):
        super().setUp()
        self.log = self.scratch() / "log"

    def check(self, daemon):
        def hang_up_until(path, text):
            def logged():
                daemon.process.send_signal(signal.SIGHUP)  # it is ignored during startup
                return path.exists() and text in path.read_text()
            wait_for(logged, text)

        wait_for(lambda: self.log.exists() and self.log.read_text(), "the first line")
        rotated = self.log.rename(self.log.with_suffix(".1"))
        self.log.mkdir()
        hang_up_until(rotated, "failed to reopen the log file")
        self.log.rmdir()
        hang_up_until(self.log, "reopened the log file")
        size = rotated.stat().st_size
        daemon.stop()
        self.assertEqual(rotated.stat().st_size, size)
        self.assertEqual([path.stat().st_mode & 0o037 for path in (rotated, self.log)], [0, 0])

    def test_proxy(self):
        self.check(self.daemon(support.PROXY, f"--endpoints=127.0.0.1:{cluster.free_port()}",
                               f"--listen-addr=127.0.0.1:{cluster.free_port()}", f"--log-outputs={self.log}"))

    def test_member(self):
        self.check(self.enterContext(cluster.EtcdCluster(1, self.scratch(), [f"--log-outputs={self.log}"], kind=cluster.OURS)).members[0])


if __name__ == "__main__":
    support.main()
