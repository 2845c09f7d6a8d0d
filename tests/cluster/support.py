"""What the cluster tests share: a test case that makes clusters with fast elections, and shortcuts for etcdctl.

Each test program takes --member PROGRAM and then what unittest takes (-v, a test's name).
"""

import os
import pathlib
import shutil
import sys
import tempfile
import unittest

from tests.lib import cluster, go_cases
from tests.lib.etcd_rest import Rest, b64

CALL_TIMEOUT_S = 30.0
WORK = pathlib.Path(tempfile.mkdtemp(prefix="gatehouse-cluster-"))

# Elections within tenths of seconds.
FAST = ["--heartbeat-interval=20", "--election-timeout=400"]
# A follower that was away for a moment needs a snapshot.
SHORT_LOG = ["--snapshot-count=100", "--snapshot-catchup-entries=10"]


def main():
    arguments = sys.argv[1:]
    if arguments[:1] == ["--member"]:
        os.environ["GATEHOUSE_MEMBER"] = str(pathlib.Path(arguments[1]).resolve())
        del arguments[:2]
    try:
        unittest.main(module="__main__", argv=[sys.argv[0], "-v", *arguments], warnings="ignore", testLoader=go_cases.Loader())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
    finally:
        shutil.rmtree(WORK, ignore_errors=True)


def etcdctl(member, *argv, timeout_s=CALL_TIMEOUT_S):
    """(exit code, stdout, stderr) of stock etcdctl 3.4 with one endpoint, or several joined by commas."""
    code, out, err = cluster.try_ctl(member, "--command-timeout=10s", *argv, timeout_s=timeout_s)
    return code, out.strip(), err.strip()


def put_many(member, count, prefix="k", size=100):
    """`count` puts over REST, 500 keys in turn."""
    rest = Rest(member)
    for i in range(count):
        rest("/v3/kv/put", {"key": b64(f"{prefix}{i % 500}"), "value": b64((f"{i} " * size)[:size])})
    rest.close()


def prevent_elections(members, *flags):
    """Restarts the members with an election timeout beyond CALL_TIMEOUT_S. Within that time, only a handover gives a new leader."""
    for member in members:
        member.stop()
        member.argv += ["--election-timeout=50000", *flags]
        member.start()


def without_first_start(argv):
    """A member's command without the flags that mean something on its first start only."""
    at = [i for i, word in enumerate(argv) if word.startswith("--initial-")]  # each has its value in the word behind it
    return [word for i, word in enumerate(argv) if i not in at and i - 1 not in at]


def MEMBER_BINARY():
    return cluster.server_binary(cluster.OURS)


def stock_37():
    """Skips the test where it cannot be built."""
    try:
        return cluster.server_binary(cluster.ETCD_37)
    except cluster.NotHere as missing:
        raise unittest.SkipTest(str(missing))


class Case(unittest.TestCase):
    """Processes and their clusters' directories end with the test; when it fails, their logs are shown."""

    def setUp(self):
        self.daemons = []

    def run(self, result=None):
        self.directories = []
        before = len(result.failures) + len(result.errors) if result else 0
        super().run(result)
        if result and len(result.failures) + len(result.errors) > before:
            for daemon in getattr(self, "daemons", []):
                print(f"==== {daemon.name}\n{cluster.tail(daemon.log(), 25)}", file=sys.stderr)
        for directory in self.directories:
            shutil.rmtree(directory, ignore_errors=True)

    def keep(self, daemon):
        self.daemons.append(daemon)
        self.addCleanup(daemon.kill)

    def members_of(self, binaries, flags=(), start=True):
        """A cluster with one member for each program."""
        directory = tempfile.mkdtemp(dir=WORK)
        self.directories.append(directory)
        members = cluster.EtcdCluster(len(binaries), directory, [*FAST, *flags], kind=list(binaries), on_member=self.keep).create()
        return members.start() if start else members

    def members(self, count, *flags):
        return self.members_of([MEMBER_BINARY()] * count, flags)

    def ctl(self, member, *argv):
        """etcdctl that must succeed; what it printed."""
        code, out, err = etcdctl(member, *argv)
        self.assertEqual(code, 0, f"etcdctl {argv}: {err}")
        return out

    def refused(self, member, text, *argv):
        code, _, err = etcdctl(member, *argv)
        self.assertNotEqual(code, 0, f"etcdctl {argv} was not refused")
        self.assertIn(text, err)

    def metric(self, member, name):
        """The sum of all series of this name."""
        member.await_port(member.health_port)
        status, page = cluster.http_get(member.health_port, "/metrics")
        self.assertEqual(status, 200)
        values = [line.rpartition(" ")[2] for line in page.decode().splitlines()
                  if line.startswith(name + "{") or line.startswith(name + " ")]
        self.assertTrue(values, f"{name} is not exported")
        return sum(map(float, values))
