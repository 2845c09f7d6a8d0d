#!/usr/bin/env tests/python
"""`gatehousectl import-v2`: what an etcd 3.4 that was killed has of v2, in a snapshot and in the log after it, is in a new
cluster, node for node; and a second run changes nothing. A member refuses that directory, and its remedy keeps every node.

    import_v2_test.py --ctl PROGRAM --member PROGRAM
"""

import argparse
import hashlib
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from typing import Any

from tests.lib import cluster
from tests.lib.v2_client import Client

WRITES = ["PUT /a < value=x", "PUT /d/e/f < value=%3C%00%FF", "PUT /d/e/g < value=2", "PUT /d.x < value=1", "PUT /_h/i < value=h",
          "PUT /m?dir=true < ttl=1000", "PUT /m/n < value=n", "PUT /t < value=t&ttl=1000", "PUT /gone < value=1&ttl=1",
          "PUT /s < value=a", "PUT /s?prevValue=a < value=b", "PUT /s?prevValue=a < value=c", "PUT /s?prevExist=false < value=d",
          "PUT /s?prevExist=true < refresh=true&ttl=900", "POST /q < value=1", "POST /q < value=2", "PUT /x/y < value=1",
          "DELETE /x/y", "DELETE /x?dir=true", "DELETE /d?dir=true", "PUT /d/e < value=no", "PUT /f < value=1", "PUT /f < dir=true",
          "DELETE /q?prevValue=no", "PUT /r/1/2 < value=1", "DELETE /r?recursive=true"]


def contents(client: Client) -> dict[str, tuple[str | None, bool]]:
    """{path: what there is}, hidden nodes included."""
    found: dict[str, tuple[str | None, bool]] = {}

    def add(node: dict[str, Any]) -> None:
        found[node.get("key", "/")] = (node.get("value"), "expiration" in node)
        for child in node.get("nodes", ()):
            add(child)
    for path in ("/", "/_h"):
        answer = json.loads(client.ask(f"GET {path}?recursive=true")[2])
        if "node" in answer:
            add(answer["node"])
    return found


def digests(directory: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in directory.rglob("*") if path.is_file()}


def take_over(member: cluster.Member, options: argparse.Namespace) -> dict[str, tuple[str | None, bool]]:
    """Starts Gatehouse in place of the stopped etcd, and follows the refusal. Returns what v2 clients then find."""
    member.argv[0] = options.member
    before = digests(member.data_dir)
    member.spawn()
    assert member.process.wait(30) == 1, member.log()
    assert digests(member.data_dir) == before, "the refusal has changed the directory"
    save, restore = ([options.ctl, *shlex.split(words)] for words in re.findall(r"`gatehousectl (.*?)`", member.log())[:2])
    subprocess.run(save, check=True, stdout=subprocess.DEVNULL)
    member.start()
    subprocess.run([*restore, "--dry-run"], check=True, stdout=subprocess.DEVNULL)
    for i in range(20):  # past a snapshot, which has no v2 keys
        subprocess.run([options.ctl, f"--endpoints={member.endpoint}", "put", f"v3-{i}", "x"], check=True, stdout=subprocess.DEVNULL)
    cluster.wait_for(lambda: set((member.data_dir / "member/snap").glob("*.snap")) - set(before), "a snapshot")
    member.stop()
    for path in before:
        if path.suffix == ".snap":
            path.unlink(missing_ok=True)  # as the purge does
    member.start()
    subprocess.run(restore, check=True, stdout=subprocess.DEVNULL)
    return contents(Client(member.endpoint))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ctl", required=True)
    parser.add_argument("--member", required=True)
    options = parser.parse_args()

    with tempfile.TemporaryDirectory(prefix="gatehouse-import-v2-") as directory:
        work = pathlib.Path(directory)
        with cluster.EtcdCluster(1, work / "old", ["--enable-v2", "--snapshot-count=15"]) as old:
            client = Client(old.endpoints[0])
            for write in WRITES:
                client.ask(write)
            cluster.wait_for(lambda: client.ask("GET /gone")[0] == 404, "a key to expire")
            wanted = contents(client)
            data_dir = old.members[0].data_dir
            old.members[0].kill()
            snapshots = list((data_dir / "member/snap").glob("*.snap"))
            assert snapshots, "the test needs a snapshot, and a log that goes on"
            with cluster.EtcdCluster(1, work / "new", ["--enable-v2"], kind=options.member) as new:
                run = [options.ctl, f"--endpoints={new.endpoints[0]}", "import-v2", f"--data-dir={data_dir}"]
                told = subprocess.run([*run, "--dry-run"], check=True, stdout=subprocess.PIPE, text=True).stdout
                assert re.fullmatch(r"would import \d+ keys and \d+ directories of v2\n", told), told
                assert len(contents(Client(new.endpoints[0]))) == 1, "a dry run has written"
                first = subprocess.run(run, check=True, stdout=subprocess.PIPE, text=True).stdout
                got = contents(Client(new.endpoints[0]))
                assert got == wanted, f"got {got}\nwanted {wanted}\n{first}"
                Client(new.endpoints[0]).ask("PUT /a < value=newer")
                again = subprocess.run(run, check=True, stdout=subprocess.PIPE, text=True).stdout
                assert "were there already" in again, again
                assert contents(Client(new.endpoints[0]))["/a"] == ("newer", False), "a second run has overwritten a key"
            got = take_over(old.members[0], options)
            assert got == wanted, f"got {got}\nwanted {wanted}"
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
