#!/usr/bin/env tests/python
"""gatehousectl autopilot, and the limit on replacements."""

import json
import os
import re
from typing import Any

from tests.cluster import support
from tests.cluster.autopilot_support import CANARY, AutopilotCase, await_log, put, wipe
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for


def autopilot(member: Any, *words: str) -> cluster.Completed:
    return cluster.try_ctl(member, "autopilot", *words, program=support.MEMBER_BINARY().with_name("gatehousectl"), timeout_s=30)


def damage_canary(member: Any) -> None:
    """Repeats until the member notices, because a commit can move the value just before it is overwritten."""
    def overwrite() -> bool:
        with (member.data_dir / "member/snap/db").open("r+b") as database:
            for found in re.finditer(CANARY.encode(), database.read(1 << 20)):
                os.pwrite(database.fileno(), b"X", found.start())
        return "the database is damaged" in member.log()
    wait_for(overwrite, f"{member.name} to find the damage")


class Control(AutopilotCase):
    def command(self, member: Any, word: str) -> dict[str, Any]:
        return json.loads(wait_for(lambda: autopilot(member, word, "-w", "json").stdout, f"autopilot {word}"))

    def crash_all(self, members: EtcdCluster, wiped: Any) -> None:
        for member in members:
            member.kill()
        wipe(wiped)
        for member in members:
            member.spawn()

    def test_a_pause_survives_a_crash_of_all_members(self) -> None:
        members = self.cluster()
        victim, _, absent = members
        former = self.await_member(victim)
        absent.stop()
        self.assertTrue(self.command(victim, "pause")["paused"])
        self.crash_all(members, wiped=victim)
        await_log(absent, "the autopilot is paused, and a repair is due")
        self.assertIn("Autopilot: paused\n", autopilot(absent, "status").stdout)
        self.assertEqual(self.metric(absent, "gatehouse_autopilot_paused"), 1)
        self.assertEqual(self.listed(absent)[victim.name]["ID"], former)
        self.assertFalse(self.command(absent, "resume")["paused"])
        self.await_member(victim, former)

    def test_a_damaged_member_keeps_its_vote_during_a_pause(self) -> None:
        victim, intact, absent = self.cluster()
        former = self.await_member(victim)
        self.command(victim, "pause")
        victim.stop()  # the value is then read from the file
        victim.start()
        damage_canary(victim)
        await_log(victim, "keeps its vote, because the autopilot is paused")
        absent.stop()
        wait_for(lambda: put(intact, "meanwhile") is None, "a write")
        absent.start()
        self.command(intact, "resume")
        self.await_member(victim, former)

    def test_a_wrong_directory_does_not_replace_every_member(self) -> None:
        members = self.cluster()
        first, second, last = members
        for member in (first, second):
            former = self.await_member(member)
            wipe(member)
            member.spawn()
            self.await_member(member, former)
        former = self.await_member(last)
        self.crash_all(members, wiped=last)  # only members that were replaced remember
        await_log(first, "too many replacements")
        wait_for(lambda: self.metric(first, "gatehouse_autopilot_replacements_stopped") == 1, "the alert")
        self.assertEqual([each["member"] for each in self.command(first, "status")["replacements"]], [second.name, first.name])
        self.assertEqual(self.listed(first)[last.name]["ID"], former)
        self.assertIsNone(put(first, "meanwhile"))
        self.command(second, "resume")
        self.await_member(last, former)

    def test_a_pause_that_a_majority_cannot_store_fails(self) -> None:
        members = self.cluster()
        for member in members[1:]:
            (member.data_dir / "member/.autopilot.tmp").mkdir()
        failed = autopilot(members[0], "pause", "--command-timeout=20s")
        self.assertEqual(failed.returncode, 1)
        self.assertIn("has not stored the change", failed.stderr)


if __name__ == "__main__":
    support.main()
