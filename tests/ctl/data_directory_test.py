#!/usr/bin/env tests/python
"""What moves from etcd 3.4, and what is broken: gatehousectl migrate check, migrate directory, check data-dir, check snapshot."""

import argparse
import contextlib
import hashlib
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.request

from tests.lib import cluster

TIMEOUT_S = 60
PAGE = 4096
failures: list[str] = []


def check(condition, what):
    if not condition:
        failures.append(what)
        print(f"FAILED: {what}", flush=True)


class Tool:
    def __init__(self, program):
        self.program = program

    def run(self, *words):
        return subprocess.run([self.program, *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              check=False, timeout=TIMEOUT_S)

    def expect(self, code, texts, *words):
        """Its findings, by what they are about."""
        done = self.run(*words)
        said = done.stdout + done.stderr
        for text in texts:
            check(text in said, f"{' '.join(map(str, words))}: {text!r} is not in\n{said}")
        check(done.returncode == code, f"{' '.join(map(str, words))}: exit code {done.returncode}, wanted {code}\n{said}")


def content(directory):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in directory.rglob("*") if path.is_file()}


def old_cluster(tool, work):
    """A member of 3.4 with keys of both APIs; what a move would take is told while it runs. Returns its stopped directory."""
    flags = ["--enable-v2", "--snapshot-count=20", "--experimental-peer-skip-client-san-verification"]
    with cluster.EtcdCluster(1, directory=work / "old", flags=flags) as old:
        member = old.members[0]
        at = f"--endpoints={member.endpoint}"
        check(tool.run(at, "put", "a", "1").returncode == 0, "put")
        tool.expect(0, ["note     versions        m0 3.4.", "stop all members, then start all", "ok       alarms", "lists no v2 keys",
                        "ok       data", "ok       authentication  off"], at, "migrate", "check")
        variables = work / "etcd.env"
        variables.write_text('# as Debian has it\nETCD_NAME="x"\nETCD_NO_SUCH_FLAG=1\nETCD_HEARTBEAT_INTERVAL=zz\n')
        tool.expect(1, ["problem  flags", "etcd.env", "zz"], at, "migrate", "check", f"--environment-file={variables}")
        variables.write_bytes(b'\xef\xbb\xbfETCD_NAME=x\r\n  ETCD_DATA_DIR=/x\r\nETCD_HEARTBEAT_INTERVAL="50" \r\n')
        tool.expect(0, ["etcd.env: all have their effect"], at, "migrate", "check", f"--environment-file={variables}")
        for i in range(40):  # past a snapshot, which holds the v2 store
            request = urllib.request.Request(f"http://{member.endpoint}/v2/keys/old{i}", data=b"value=x", method="PUT",
                                             headers={"content-type": "application/x-www-form-urlencoded"})
            urllib.request.urlopen(request, timeout=10).close()
        tool.expect(1, ["problem  v2 data", "keys of the v2 API", "import-v2"], at, "migrate", "check")
        told = json.loads(tool.run(at, "migrate", "check", "-w", "json").stdout)
        check({"versions", "size", "data", "v2 data", "authentication", "alarms", "flags"} <= {each["about"] for each in told},
              f"json: {told}")
        tool.expect(1, ["held by another process", "--timeout"], "migrate", "directory", member.data_dir, "--timeout=100ms")
        member.stop()
        kept = work / "stopped"
        shutil.copytree(member.data_dir, kept)
        return kept


def old_cluster_nearly_full_with_users(tool, work):
    """etcd 3.4 has neither AuthStatus nor a quota in its status."""
    with cluster.EtcdCluster(1, directory=work / "full", flags=["--quota-backend-bytes=1000000", "--backend-batch-limit=1"]) as old:
        at = f"--endpoints={old.members[0].endpoint}"
        for words in ("user add root:pw", "role add root", "user grant-role root root", "auth enable"):
            tool.expect(0, [], at, *words.split())
        for i in range(100):
            if tool.run(at, "--user=root:pw", "put", f"k{i}", "x" * 50_000).returncode != 0:
                break
        tool.expect(1, ["problem  size", "ok       authentication  on"], at, "--user=root:pw", "migrate", "check")


def taken_over(tool, work, stopped, kind):
    """The directory, once it is migrated, is one that a member starts from."""
    directory = work / "new"
    directory.mkdir()
    member = cluster.EtcdCluster(1, directory, kind=kind).create()[0]
    shutil.copytree(stopped, member.data_dir)
    done = ["written by etcd 3.4", "m0", "is that of 3.6 now", "v2 API has keys of its own"]
    before = content(member.data_dir)
    tool.expect(0, [*done, "dry run"], "migrate", "directory", "--dry-run", member.data_dir)
    check(content(member.data_dir) == before, "a dry run changes nothing")
    tool.expect(0, done, "migrate", "directory", member.data_dir)
    tool.expect(0, ["written by etcd 3.6.0", "nothing to change"], "migrate", "directory", member.data_dir)
    tool.expect(0, ["ok       log", "ok       database", "one goes on where the other ends"], "check", "data-dir", member.data_dir)
    with contextlib.ExitStack() as stack:
        stack.callback(member.kill)
        member.start()
        got = tool.run(f"--endpoints={member.endpoint}", "get", "a", "--print-value-only")
        check(got.stdout == "1\n", f"after the move: {got}")


def storage_versions(tool, work, stopped):
    directory = work / "versions"
    shutil.copytree(stopped, directory)
    at = f"--data-dir={directory}"
    tool.expect(1, ["missing term information"], "migrate", at, "--target-version=3.6")
    tool.expect(0, [], "migrate", "directory", directory)
    tool.expect(0, ['"msg":"storage version up-to-date"'], "migrate", at, "--target-version=3.6")
    tool.expect(0, ['"new-storage-version":"3.7.0"'], "migrate", at, "--target-version=3.7")
    tool.expect(0, ['"new-storage-version":"3.6.0"', '"new-storage-version":"3.5.0"'], "migrate", at, "--target-version=3.5")
    tool.expect(1, ['version "3.8.0" is not supported'], "migrate", at, "--target-version=3.8")
    tool.expect(128, ['expected "X.Y"'], "migrate", at, "--target-version=3")
    tool.expect(128, ["Minimal"], "migrate", at, "--target-version=3.4")
    tool.expect(0, ["finished defragmenting directory"], "defrag", at)


def damaged(tool, work, stopped):
    """Names the page, or the place in the log, and the way out."""
    def copy(name):
        shutil.copytree(stopped, work / name)
        return work / name

    flipped = copy("page")
    database = flipped / "member/snap/db"
    with open(database, "r+b") as file:  # the flags of each page that is neither of the two first
        for page in range(2, database.stat().st_size // PAGE):
            file.seek(page * PAGE + 8)
            file.write(b"\x99\x99")
    tool.expect(1, ["problem  database", f"{database}: page ", "at offset ", "member add"], "check", "data-dir", flipped)

    log = copy("log")
    segment = max((log / "member/wal").glob("*.wal"))
    with open(segment, "r+b") as file:
        file.seek(200)
        byte = file.read(1)
        file.seek(200)
        file.write(bytes([byte[0] ^ 1]))
    tool.expect(1, ["problem  log", segment.name, "offset", "member add"], "check", "data-dir", log)

    gone = copy("gone")
    (gone / "member/snap/db").unlink()
    tool.expect(1, ["problem  database", "not there"], "check", "data-dir", gone)
    tool.expect(1, ["no write-ahead log"], "check", "data-dir", work)


def backups(tool, work, stopped):
    """Whole, copied, with a changed byte, cut off."""
    copied, saved = stopped / "member/snap/db", work / "saved.db"
    database = copied.read_bytes()
    tool.expect(0, ["note     hash", "--skip-hash-check", "ok       database"], "check", "snapshot", copied)
    saved.write_bytes(database + hashlib.sha256(database).digest())
    tool.expect(0, ["ok       hash", "ok       database"], "check", "snapshot", saved)
    as_on_nfs = ("-f", "-e", "trace=flock", "-e", "inject=flock:error=EBADF:when=1")
    Tool("strace").expect(0, ["ok       database", "LOCK_SH"], *as_on_nfs, tool.program, "check", "snapshot", saved)
    saved.write_bytes(database[:-1] + b"\x01" + hashlib.sha256(database).digest())
    tool.expect(1, ["problem  hash", "expected sha256", "another backup"], "check", "snapshot", saved)
    saved.write_bytes(database[:PAGE * 3 + 100])
    tool.expect(1, ["problem  hash", "cut off", "problem  database", str(saved)], "check", "snapshot", saved)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tool", required=True)
    parser.add_argument("--member", default=cluster.OURS)
    options = parser.parse_args()
    tool = Tool(str(pathlib.Path(options.tool).resolve()))
    with tempfile.TemporaryDirectory(prefix="gatehouse-directory-") as directory:
        work = pathlib.Path(directory)
        old_cluster_nearly_full_with_users(tool, work)
        stopped = old_cluster(tool, work)
        taken_over(tool, work, stopped, options.member)
        storage_versions(tool, work, stopped)
        damaged(tool, work, stopped)
        backups(tool, work, stopped)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
