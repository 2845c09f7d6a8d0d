#!/usr/bin/env tests/python
"""What gatehousectl sends to a Unix socket and prints about an endpoint, as etcdctl 3.7.5 does."""

import re
import subprocess
import tempfile
import unittest

from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL


class Endpoints(unittest.TestCase):
    def on_socket(self, kind):
        """A member that listens on the socket file localhost:7 in its directory. etcd logs the headers that it receives."""
        member = self.enterContext(cluster.EtcdCluster(1, self.enterContext(tempfile.TemporaryDirectory()), kind=kind)).members[0]
        member.kill()
        member.argv[member.argv.index("--listen-client-urls") + 1] += ",unix://localhost:7"
        member.environment["GODEBUG"] = "http2debug=2"
        member.start()
        return member

    def test_the_authority_of_a_unix_socket_is_its_file_name(self):
        etcd = self.on_socket(cluster.ETCD_34)
        (etcd.directory / "etcd.sock").symlink_to("localhost:7")
        for endpoint, authority in (("unix://localhost:7", "localhost:7"), (f"unix://{etcd.directory}/etcd.sock", "etcd.sock"),
                                    ("unix:localhost:7", "localhost:7")):
            with self.subTest(endpoint):
                subprocess.check_output([GATEHOUSECTL, f"--endpoints={endpoint}", "get", "key"], cwd=etcd.directory)
                self.assertEqual(re.findall(r':authority\\?" = \\?"([^"\\]*)', etcd.log())[-1], authority)

    def test_status_prints_each_field_once(self):
        member = self.on_socket(cluster.OURS)
        output = subprocess.check_output([GATEHOUSECTL, "--endpoints=unix://localhost:7", "endpoint", "status", "-w", "fields"],
                                         cwd=member.directory, text=True)
        self.assertEqual(re.findall(r'^"(\w+)"', output, re.MULTILINE), [
            "ClusterID", "MemberID", "Revision", "RaftTerm", "Version", "StorageVersion", "DBSize", "DBSizeInUse", "DBSizeQuota",
            "Leader", "IsLearner", "RaftIndex", "RaftAppliedIndex", "Errors", "Endpoint", "DowngradeTargetVersion",
            "DowngradeEnabled"])


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
