#!/usr/bin/env python3
"""How the comparisons start their load."""

import argparse
import os
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import side_by_side

# In the place of gatehouse-bench: reports the scheduling policy that it was started with.
TOOL = f"""#!{sys.executable}
import json, os, sys
with open(sys.argv[-1].removeprefix("--json="), "w") as file:
    json.dump({{"targets": [], "policy": os.sched_getscheduler(0)}}, file)
"""


def policy_of_load(*flags: str) -> int:
    parser = argparse.ArgumentParser()
    side_by_side.add_options(parser)
    side_by_side.add_idle_load_option(parser)
    with tempfile.TemporaryDirectory() as directory:
        tool = pathlib.Path(directory) / "gatehouse-bench"
        tool.write_text(TOOL)
        tool.chmod(0o755)
        return side_by_side.run(parser.parse_args(["--bin", directory, *flags]), "get")["policy"]


class PriorityTest(unittest.TestCase):
    def test_the_load_runs_like_the_servers(self) -> None:
        self.assertEqual(policy_of_load(), os.sched_getscheduler(0))

    def test_it_is_idle_when_asked_and_the_servers_are_not(self) -> None:
        before = os.sched_getscheduler(0)
        self.assertEqual(policy_of_load("--idle-load"), os.SCHED_IDLE)
        self.assertEqual(os.sched_getscheduler(0), before)


if __name__ == "__main__":
    unittest.main()
