#!/usr/bin/env tests/python
"""The files in recorded/ list exactly the flags, routes and metrics of the latest release's programs."""

import argparse
import sys

from tests.compatibility import differences, flags_test, metrics_test, recording, routes_test, support


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    support.add_previous(parser)
    parser.add_argument("--rewrite", action="store_true", help="replace the files")
    options = parser.parse_args()
    programs = options.previous or support.previous_programs()
    metrics_page = (support.previous_source() / "docs/reference/metrics.md").read_text(encoding="utf-8")
    parts = {"flags": flags_test.flags(programs),
             "routes": routes_test.answers(programs, routes_test.find_requests(programs)),
             "metrics": metrics_test.registered(metrics_page) | metrics_test.scraped(programs)}
    found = []
    for part, actual in parts.items():
        if options.rewrite:
            recording.write(part, actual)
        recorded = recording.read(part)
        found += differences.between(recorded, actual)
        found += [differences.Difference(name, "not recorded") for name in actual if name not in recorded]
    return differences.judge(found, [])


if __name__ == "__main__":
    sys.exit(main())
