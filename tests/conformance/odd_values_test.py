#!/usr/bin/env tests/python
"""Requests with odd values, to etcd 3.7 and to a member of ours: the same answers, the same bytes. Then to one cluster that
both are in, where a difference would last for ever.

    odd_values_test.py --client PROGRAM [--member KIND] [--seconds N] [--seed N]

The seed is printed; with it and without a time limit that is shorter the same requests come again. KIND: tests/lib/cluster.py.
"""

import argparse
import pathlib
import subprocess
import sys
import tempfile

from tests.lib import cluster, seeds

FLAGS = ["--unsafe-no-fsync"]  # the machine does not fail here


def run(options, members):
    command = [options.client, f"--seed={options.seed}", f"--seconds={options.seconds}", *(m.endpoint for m in members)]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, check=False)
    if done.returncode != 0:
        for member in members:
            print(f"==== {member.name} of {member.argv[0]}\n{cluster.tail(member.log())}", file=sys.stderr)
    return done.returncode


def apart(options, work):
    """Each in a cluster of its own."""
    with (cluster.EtcdCluster(1, work / "etcd", FLAGS, kind=cluster.ETCD_37) as etcd,
          cluster.EtcdCluster(1, work / "other", FLAGS, kind=options.member) as other):
        return run(options, [*etcd.members, *other.members])


def together(options, work):
    """One cluster of two of etcd and one of the others."""
    with cluster.EtcdCluster(3, work / "both", FLAGS, kind=[cluster.ETCD_37, cluster.ETCD_37, options.member]) as both:
        return run(options, both.members[1:])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--client", required=True, type=pathlib.Path)
    parser.add_argument("--member", default=cluster.OURS)
    parser.add_argument("--seconds", type=int, default=8, help="for each of the two")
    parser.add_argument("--seed", type=int, default=seeds.choose())
    options = parser.parse_args()
    print(f"--seed={options.seed}", flush=True)
    with tempfile.TemporaryDirectory(prefix="gatehouse-odd-values-") as directory:
        work = pathlib.Path(directory)
        return apart(options, work) or together(options, work)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
