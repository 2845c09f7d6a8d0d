#!/usr/bin/env tests/python
"""How the comparisons start their load and publish their results."""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from tests.bench import publish, side_by_side, spread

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


class RecordTest(unittest.TestCase):
    def test_published_figures_are_the_recorded_ones(self) -> None:
        for path, text in publish.render(publish.ROOT).items():
            self.assertEqual((publish.ROOT / path).read_text(encoding="utf-8"), text, "run tests/bench/publish.py")

    def test_a_partial_run_updates_pages_and_chart_and_leaves_no_old_figure(self) -> None:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        paths = (publish.RESULTS, *publish.PAGES, *publish.CHARTS)
        for path in paths:
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(publish.ROOT / path, root / path)
        (root / publish.RESULTS).write_text(f"## {publish.ONE}\n| put | 1 x 1 | ours | 9 |\n## {publish.THREE}\n")
        lines = [f"## {publish.ONE}", "| put | 16 x 16 | ours | 77,700 | 1..2 | 3 | 4 | 5.00 |",
                 "| put | 16 x 16 | etcd 9.9.9 | 1,000 | 1..2 | 6 | 7 | 8.00 |", "| put | 16 x 16 | ratio | 77.70 | | 1 | 1 | 1 |",
                 side_by_side.verdict("put", 1, 2, at_least=True), ""]
        side_by_side.record(publish.ONE, "\n".join(lines), root)
        results, readme, page, chart, _ = ((root / path).read_text(encoding="utf-8") for path in paths)
        self.assertEqual((results.count(publish.ONE), results.count(publish.THREE), results.count("MISSED")), (1, 1, 0))
        self.assertIn("p99 latency, ms | not measured | not measured |", readme)
        self.assertIn("| Put, 16 × 16 | 77,700 (1–2) | 1,000 (1–2) | 4 / 7 | 5.00 / 8.00 |", page)
        self.assertIn("| Put, 1 × 1 | not measured", page)
        self.assertIn(">77.7×<", chart)

    def test_the_summary_has_medians_and_ranges(self) -> None:
        def rounds(*costs: float) -> list[spread.Figures]:
            return [spread.of_load({"requests_per_s": 200, "p99_us": cost * 10, "server_cpu_us_each": cost}) for cost in costs]
        lines = spread.table({publish.FIXED_PUTS: {"Gatehouse": rounds(300, 100, 150), "etcd 9.9.9": rounds(900, 2000, 1000)}})
        summary = publish.summary(publish.Results("\n".join([f"## {publish.WRITES}", *lines])))
        self.assertIn("| gatehouse-member | etcd 9.9.9 |", summary)
        self.assertIn("p99 latency, ms | 1.50 (1.00–3.00) | 10.0 (9.00–20.0) |", summary)

    def test_calls_of_a_caching_run_are_summed(self) -> None:
        results = publish.Results(f"## {publish.CACHING}\n| plain | reads | gatehouse | 99 | Put 5.0, Range 1.5 | 1.0 | 2.5 | 13.5 |\n"
                                  "| plain | reads | etcd | 100 | none | 0.0 | 0.0 | 12.7 |\n")
        self.assertEqual(publish.caching_figures(results, "plain", "reads", "gatehouse"), ["99", "6.5", "13.5"])
        self.assertIn("cached reads per second | 6.5 | 0.0 |", publish.proxy_summary(results))

    def test_only_the_outputs_may_be_uncommitted(self) -> None:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["git", "init", "-q", root], check=True)
        (root / "README.md").touch()
        side_by_side.require_clean_tree(root)
        (root / "member.cc").touch()
        with self.assertRaisesRegex(SystemExit, "member.cc"):
            side_by_side.require_clean_tree(root)


if __name__ == "__main__":
    unittest.main()
