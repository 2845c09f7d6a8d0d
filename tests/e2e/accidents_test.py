#!/usr/bin/env tests/python
"""Accidents among ordinary writes, undone with the commands that `changes --summary` prints. GATEHOUSE_SEED repeats a run."""

import json
import random
import re
import shlex
import subprocess

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, program, put, put_all, values
from tests.lib import seeds
from tests.lib.etcd_rest import b64


class Accidents(backup_support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.random = random.Random(seeds.announce())
        self.server = self.member(backup=False)

    def delete(self, key: str) -> None:
        call(self.server, "kv/deleterange", key=b64(key))

    def summary(self, prefix: str, *flags: str, stderr: int = subprocess.STDOUT) -> str:
        """By default, both streams as a terminal shows them."""
        return subprocess.check_output([program("gatehousectl"), "--endpoints", self.server.endpoint, "--command-timeout=20s", "--dial-timeout=20s",
                                        "changes", prefix, "--prefix", "--summary", *flags], stderr=stderr, text=True, timeout=60)

    def undo(self, summary: str, title: str) -> set[str]:
        """Applies the command under the first line that matches. Returns the other keys that the summary names for it."""
        entry = re.search(rf"^{title}.*\n    gatehousectl (.*)\n((?:    #.*\n)*)", summary, re.MULTILINE)
        assert entry, summary
        self.ctl(self.server, *shlex.split(entry[1]), "--yes", code=1 if "Keeps later writes" in entry[2] else 0)
        return {key for line in entry[2].splitlines() if "Also reverts" in line for key in re.findall('"(.*?)"', line)}

    def ordinary_writes(self, root: str, deletes: bool) -> None:
        """Writes keys among the victims and elsewhere. If the accident is an update, they are only created and deleted."""
        for _ in range(self.random.choice([0, 0, 1, 2, 12])):
            key = self.random.choice([f"{root}data/", f"{root}jobs/", "elsewhere/"]) + f"{self.random.randrange(8)}-other"
            if deletes:
                self.delete(key)
            if not deletes or self.random.random() < 0.7:
                put(self.server, key, str(self.random.random()))

    def test_the_undo_restores_every_victim_and_names_every_other_key(self) -> None:
        for number, accident in enumerate(["loop of deletions", "repeated job", "varying job", "password and job"] * 2):
            with self.subTest(accident, number=number):
                root, updates = f"app{number}/", accident.endswith("job")
                victims = {f"{root}data/{i}": f"good {i}" for i in range(self.random.randrange(5, 25))}
                put_all(self.server, victims | {f"{root}password": "old"})
                self.ordinary_writes(root, updates)
                if accident.startswith("password"):
                    put(self.server, f"{root}password", "new")
                for run in range(self.random.randint(2, 5) if updates else 1):
                    for key in self.random.sample(sorted(victims), len(victims)):
                        if updates:
                            put(self.server, key, f"bad {run}" if accident == "varying job" else "bad")
                        else:
                            self.delete(key)
                        self.ordinary_writes(root, updates)
                put(self.server, f"{root}data/later")
                self.check_undo(root, victims, "updated" if updates else "deleted")

    def check_undo(self, root: str, victims: dict[str, str], operation: str) -> None:
        before = values(self.server)
        named = self.undo(self.summary(root), f"{len(victims)} keys {operation}")
        after = values(self.server)
        self.assertEqual({key: after.get(key) for key in victims}, victims)
        self.assertEqual({key for key in before | after if before.get(key) != after.get(key)} - set(victims), named)

    def test_a_repeated_job_after_a_wanted_change(self) -> None:
        keys = [f"app/{i}" for i in range(30)]
        for value in ["first", "good"] + ["bad"] * 5:
            put_all(self.server, dict.fromkeys(keys, value))
        self.undo(self.summary("app/"), "30 keys updated at revision 4")
        self.assertEqual(values(self.server), dict.fromkeys(keys, "good"))

    def test_no_undo_claims_to_spare_a_wanted_change(self) -> None:
        keys = [f"app/job/{i}" for i in range(20)]
        since = put_all(self.server, dict.fromkeys([*keys, "app/limit", "app/password"], "old")) + 1
        for key in ("app/limit", "app/password", *keys):
            put_all(self.server, {key: "new"})
        lines = self.summary("app/", f"--since-revision={since}").splitlines()
        commands = [i for i, line in enumerate(lines) if " rollback " in line]
        self.assertTrue(commands)
        for i in commands:
            first = int(lines[i].partition("--to-revision ")[2].split()[0]) + 1
            self.assertRegex(lines[i + 1], f"# Reverts every change to .* revisions? {first}\\b.*wanted or not.*preview")

    def test_scripts_read_only_the_bursts(self) -> None:
        for value in ("first", "good", "bad"):
            put_all(self.server, {"app/a": value, "app/b": value})
        expected = ["6 changes in revisions 2 to 4. The largest bursts, latest first, and the commands that undo them:"]
        for revision, operation in ((4, "updated"), (3, "updated"), (2, "created")):
            expected.append(f"2 keys {operation} at revision {revision}")
            expected.append(f"    gatehousectl rollback app/ --prefix --to-revision {revision - 1} --if-unchanged-since {revision} "
                            f"--endpoints={self.server.endpoint}")
        self.assertEqual(self.summary("app/", stderr=subprocess.DEVNULL).splitlines(), expected)

    def test_one_command_undoes_all_operations(self) -> None:
        wanted = {"app/a/1": "good", "app/b/1": "good"}
        since = f"--since-revision={put_all(self.server, wanted) + 1}"
        self.delete("app/a/1")
        put_all(self.server, {"app/b/1": "bad", "app/c": "bad"})
        totals = json.loads(self.summary("app/", since, "-wjson"))["totals"]
        self.assertEqual({each["operation"]: each["keys"] for each in totals}, {"create": 1, "update": 1, "delete": 1, "change": 3})
        self.undo(self.summary("app/", since), "3 keys changed")
        self.assertEqual(values(self.server), wanted)


if __name__ == "__main__":
    support.main()
