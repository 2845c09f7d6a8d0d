#!/usr/bin/env tests/python
"""The report and the exit status of gatehousectl check disk."""

import pathlib
import subprocess
import tempfile
import unittest

from tests.lib.cluster import GATEHOUSECTL


class CheckDisk(unittest.TestCase):
    def test_a_fast_disk_passes_and_no_file_remains(self):
        # The command waits for about 10,000 syncs, which can take minutes on a disk that other tests are writing to.
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        report = subprocess.check_output([GATEHOUSECTL, "check", "disk", directory], text=True, timeout=30)
        self.assertRegex(report, r"^9566 writes of 2300 bytes, each synced, in [\d.]+ s: \d+ IOPS\n")
        self.assertRegex(report, r"\nsync p99 +[\d.]+ ms\n")
        self.assertEndsWith(report, "\nPASS: the 99th percentile is below 10 ms\n")
        self.assertEqual(list(directory.iterdir()), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
