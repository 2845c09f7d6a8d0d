#!/usr/bin/env tests/python
"""Validates the dashboards against the Go types of grafana-foundation-sdk."""

import json
import subprocess
import sys
import unittest

from tests.dashboards import grafana, support


class Schema(unittest.TestCase):
    command: list[str]

    def validate(self, text: str) -> tuple[int, str]:
        done = subprocess.run(self.command, input=text, capture_output=True, text=True, check=False)
        return done.returncode, done.stderr

    def test_dashboards_are_valid(self) -> None:
        for name, board in grafana.BOARDS.items():
            with self.subTest(name):
                self.assertEqual(self.validate(json.dumps(board)), (0, ""))

    def test_a_misspelling_is_rejected_at_every_level(self) -> None:
        text = json.dumps(grafana.BOARDS["overview"])
        for word in ("graphTooltip", "includeAll", "gridPos", "legendFormat", "colorMode", "noValue", "lineWidth", "index",
                     "stat", "background", "absolute", "never", "percentunit"):
            with self.subTest(word):
                code, error = self.validate(text.replace(f'"{word}"', f'"{word}X"', 1))
                self.assertEqual(code, 1)
                self.assertIn(f"{word}X", error)


if __name__ == "__main__":
    built = subprocess.run([support.HERE / "build_go"], stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    module = subprocess.check_output(["go", "mod", "download", "-json", "github.com/grafana/grafana-foundation-sdk/go"],
                                     cwd=support.HERE / "go")
    Schema.command = [f"{built.stdout.strip()}/validate-dashboard", json.loads(module)["Dir"]]
    support.main()
