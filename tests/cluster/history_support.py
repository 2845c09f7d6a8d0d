"""What the tests of histories share."""

import base64
import pathlib
import shutil
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, call, put, wipe
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for
from tests.lib.etcd_rest import b64

WAITING = "this member's data is from another history"


def tool(*argv: object, program: pathlib.Path | None = None, code: int = 0) -> str:
    """The output of gatehousectl, or of `program`."""
    program = program or pathlib.Path(support.MEMBER_BINARY()).with_name("gatehousectl")
    done = subprocess.run([program, *map(str, argv)], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def keys(member: cluster.Member) -> list[str]:
    member.await_port(member.client_port)
    answer = call(member, "/v3/kv/range", {"key": b64("\0"), "range_end": b64("\0"), "serializable": True})
    assert "header" in answer, answer
    return [base64.b64decode(pair["key"]).decode() for pair in answer.get("kvs", [])]


class HistoryCase(AutopilotCase):
    def plain(self, *flags: str) -> EtcdCluster:
        """Three members without the autopilot; not started."""
        return self.members_of([support.MEMBER_BINARY()] * 3, flags, start=False)

    def history(self, member: cluster.Member) -> dict[str, str]:
        return dict(wait_for(lambda: call(member, "/ui/members").get("members"), "the page")[0]["history"])

    def agreed(self, members: EtcdCluster) -> str:
        """Waits until the running members of this release know their history, and returns its one ID."""
        def known() -> set[str]:
            ids = {self.history(each)["id"] for each in members.running() if str(each.argv[0]) == str(support.MEMBER_BINARY())}
            return set() if "unknown" in ids else ids
        ids = wait_for(known, "the history to be known")
        self.assertEqual(len(ids), 1, ids)
        return str(ids.pop())

    def detach(self, member: cluster.Member) -> None:
        member.kill()
        member.data_dir.rename(member.data_dir.with_suffix(".volume"))

    def attach(self, member: cluster.Member) -> None:
        member.kill()
        if member.data_dir.exists():
            shutil.rmtree(member.data_dir)
        member.data_dir.with_suffix(".volume").rename(member.data_dir)

    def found_by_accident(self, members: EtcdCluster) -> None:
        for member in members:
            self.detach(member)
        members.start()
        support.put_many(members[0], 30)

    def save(self, members: EtcdCluster) -> None:
        tool("--endpoints", members[0].endpoint, "snapshot", "save", members.directory / "saved.db")

    def restore(self, members: EtcdCluster, member: cluster.Member, *flags: str, program: pathlib.Path | None = None) -> None:
        peers = ",".join(f"{each.name}={each.peer_url}" for each in members)
        wipe(member)
        tool("snapshot", "restore", members.directory / "saved.db", f"--name={member.name}", f"--data-dir={member.data_dir}",
             f"--initial-cluster={peers}", f"--initial-advertise-peer-urls={member.peer_url}",
             "--initial-cluster-token=gatehouse-test", *flags, program=program)

    def restore_in_turn(self, members: EtcdCluster, program: pathlib.Path | None = None) -> None:
        support.put_many(members[0], 10)
        for member in members:
            self.restore(members, member, program=program)
            member.spawn()
            if member is members[0]:
                await_log(member, WAITING)
                wait_for(lambda: put(members[1], "still") is None, "the majority to write")
            else:
                self.await_member(member)
        self.assertEqual([keys(member) for member in members], [["canary"]] * 3)
