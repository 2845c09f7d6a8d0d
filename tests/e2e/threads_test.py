#!/usr/bin/env tests/python
"""How many event loops the servers start, and what they cost the members.    threads_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import ctypes
import os
import pathlib
import re
import subprocess
import time

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.lib import cluster
from tests.lib.cluster import wait_for


def loops(daemon):
    names = set()  # a helper thread can inherit its loop's name
    for file in pathlib.Path(f"/proc/{daemon.process.pid}/task").glob("*/comm"):
        with contextlib.suppress(OSError):  # a background thread has ended
            names.add(file.read_text())
    return sum(bool(re.fullmatch(r"(member|proxy)-\d+\n", name)) for name in names)


class Threads(AuthCase):
    def test_member_flag(self):
        self.assertEqual(loops(self.users("--threads=5").member), 5)
        code, out, err = cluster.command(cluster.server_binary(cluster.OURS), "--threads=100000", "--check-config")
        self.assertNotEqual(code, 0)
        self.assertIn("--threads must be at most", out + err)

    def test_defaults_follow_the_available_cpus(self):
        allowed = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, [min(allowed)])
        member = self.users().member
        self.assertEqual([loops(member), loops(self.proxy([member.endpoint]))], [1, 1])

    def test_the_allocator_thread_needs_no_executable_stack(self):
        def deny_write_execute():  # as the units do; kernels before 6.3 ignore it
            pr_set_mdwe = 65
            ctypes.CDLL(None).prctl(pr_set_mdwe, 1, 0, 0, 0)

        done = subprocess.run([cluster.server_binary(cluster.OURS), "--version"], preexec_fn=deny_write_execute, check=True,
                              capture_output=True, text=True, env={**os.environ, "MALLOC_CONF": "stats_print:true"})
        self.assertNotIn("creation failed", done.stderr)
        self.assertIn("(background_thread: true)", done.stderr)

    def test_loops_share_their_probes(self):
        member = self.users().member
        self.proxy([member.endpoint], "--threads=16", "--health-check-interval=500ms", "--user=app:secret")

        def probes():
            return support.total(support.metrics(member.health_port, "/metrics"), "grpc_server_started_total", grpc_method="Status")

        def one_per_interval():
            before = probes()
            time.sleep(2)
            return 3 <= probes() - before <= 5

        wait_for(one_per_interval, "four intervals with one probe each")


if __name__ == "__main__":
    support.main()
