#!/usr/bin/env tests/python
"""Backups of ours into etcd, and of etcd into ours: saved by either tool, restored by either with every flag, and started.

    backups_test.py --tool GATEHOUSECTL [--member PROGRAM]

What a kind of member takes is restored by the tool of the other make, so that each format is written by one and read by the
other. etcd 3.7 is left out where it cannot be had.
"""

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from tests.lib import cluster

TIMEOUT_S = 60
BUMP = 1000


class Tools:
    """Whose program takes a backup, and whose restores it."""

    def __init__(self, ours):
        self.save = {"ours": [ours], cluster.ETCD_34: [cluster.oracle_bin() / "etcdctl"]}
        self.restore = dict(self.save)
        with contextlib.suppress(cluster.NotHere):
            stock = cluster.oracle_go_bin()
            self.save[cluster.ETCD_37] = [stock / "etcdctl"]
            self.restore[cluster.ETCD_37] = [stock / "etcdutl"]

    @staticmethod
    def run(program, *words):
        environment = {key: value for key, value in os.environ.items() if not key.startswith(("ETCDCTL_", "ETCD_"))}
        done = subprocess.run([*map(str, program), *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False, timeout=TIMEOUT_S, env={**environment, "ETCDCTL_API": "3"})
        if done.returncode != 0:
            raise AssertionError(f"{program[0]} {' '.join(map(str, words))}: {done.returncode}\n{done.stdout}{done.stderr}")
        return done.stdout


def contents(tools, endpoint):
    answer = json.loads(tools.run(tools.save["ours"], f"--endpoints={endpoint}", "get", "", "--from-key", "-w", "json"))
    return answer["header"]["revision"], answer["kvs"]


def backup(tools, kind, work):
    """Of a running member of that kind: by etcd's tool and by ours, and its database as it is after the stop."""
    with cluster.EtcdCluster(1, directory=work / f"source-{kind}", kind=tools.kinds[kind]) as source:
        member = source.members[0]
        at = f"--endpoints={member.endpoint}"
        for i in range(5):
            tools.run(tools.save["ours"], at, "put", f"key/{i}", f"{kind} {i}")
        tools.run(tools.save["ours"], at, "del", "key/3")
        files = {}
        for by, program in tools.save.items():
            files[by] = work / f"{kind}-{by}.db"
            tools.run(program, at, "snapshot", "save", files[by])
        before = contents(tools, member.endpoint)
        member.stop()
        files["copied"] = work / f"{kind}-copied.db"
        shutil.copyfile(member.data_dir / "member/snap/db", files["copied"])
        return files, before


def restore_and_start(tools, work, file, by, into, before, bumped):
    """With every flag there is; then a member of the kind `into` serves what was in it."""
    directory = work / "restored"
    directory.mkdir()
    ports = [cluster.free_port() for _ in range(3)]
    peer = f"http://127.0.0.1:{ports[1]}"
    member = cluster.Member(cluster.server_binary(tools.kinds[into]), "r1", ports, f"r1={peer}", directory,
                            ["--wal-dir", directory / "wal", "--initial-cluster-token=restored"], None)
    words = ["snapshot", "restore", file, f"--data-dir={member.data_dir}", f"--wal-dir={directory / 'wal'}", "--name=r1",
             f"--initial-cluster=r1={peer}", "--initial-cluster-token=restored", f"--initial-advertise-peer-urls={peer}"]
    if "copied" in file.name:
        words.append("--skip-hash-check")
    if bumped:
        words += [f"--bump-revision={BUMP}", "--mark-compacted"]
    tools.run(tools.restore[by], *words)
    try:
        member.start()
        revision, pairs = contents(tools, member.endpoint)
        if pairs != before[1] or revision != before[0] + (BUMP if bumped else 0):
            raise AssertionError(f"{revision} {pairs}, wanted {before}")
        if bumped:
            early = subprocess.run([*map(str, tools.save["ours"]), f"--endpoints={member.endpoint}", "get", "key/1",
                                    f"--rev={before[0]}"], capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
            if "has been compacted" not in early.stderr:
                raise AssertionError(f"the history before the bump is there: {early}")
        tools.run(tools.save["ours"], f"--endpoints={member.endpoint}", "put", "after", "1")
    except BaseException:
        print(cluster.tail(member.log()), file=sys.stderr)
        raise
    finally:
        member.kill()
        shutil.rmtree(directory)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tool", required=True)
    parser.add_argument("--member", default=cluster.OURS)
    options = parser.parse_args()
    tools = Tools(pathlib.Path(options.tool).resolve())
    tools.kinds = {"ours": options.member, cluster.ETCD_34: cluster.ETCD_34, cluster.ETCD_37: cluster.ETCD_37}
    newest = cluster.ETCD_37 if cluster.ETCD_37 in tools.save else cluster.ETCD_34
    failed = 0
    with tempfile.TemporaryDirectory(prefix="gatehouse-backups-") as directory:
        work = pathlib.Path(directory)
        # From etcd into ours, by both tools; from ours into etcd. 3.4's database is none for later etcds without an upgrade.
        pairs = [(newest, "ours"), ("ours", newest)] + ([(cluster.ETCD_34, "ours")] if newest != cluster.ETCD_34 else [])
        for source, into in pairs:
            files, before = backup(tools, source, work)
            for saved_by, file in files.items():
                for by in {"ours", into if into != "ours" else source}:
                    bumped = by != cluster.ETCD_34 and saved_by != "copied"
                    what = f"{source}, saved by {saved_by}, restored by {by}, into {into}{', bumped' if bumped else ''}"
                    try:
                        restore_and_start(tools, work, file, by, into, before, bumped)
                        print(f"ok: {what}", flush=True)
                    except (AssertionError, TimeoutError, cluster.StartError) as error:
                        failed += 1
                        print(f"FAILED: {what}: {error}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
