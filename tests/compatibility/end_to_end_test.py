#!/usr/bin/env tests/python
"""Runs the previous release's tests/e2e, unmodified, against the current programs.

The output of each script is saved in build/previous/COMMIT/logs.
"""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time

from tests.compatibility import accepted, differences, support, unittest_output
from tests.lib import cluster

TIMEOUT_S = 900
SERIAL = ("slow_clients", "client_memory", "heavy_requests")  # these saturate the machine and measure deadlines
# What the scripts use besides the product: {option: default below build/release}. They find each in GATEHOUSE_<OPTION>.
HELPERS = {"dns_query": "tests/dns_query", "slow_sync": "bin/slow_sync", "large_host": "tests/liblarge_host.so",
           "allocator_threads": "tests/allocator_threads"}


class Suite:
    def __init__(self, programs: support.Programs, helpers: dict[str, pathlib.Path]) -> None:
        source = support.previous_source()
        self.scripts = {path.name.removesuffix("_test.py"): path for path in sorted(source.glob("tests/e2e/*_test.py"))}
        self.logs = source.with_name("logs")
        self.logs.mkdir(exist_ok=True)
        self.skipped: set[str] = set()
        self.environment = os.environ | {
            "GATEHOUSE_MEMBER": str(programs.member), "GATEHOUSECTL": str(programs.ctl),
            **{f"GATEHOUSE_{name.upper()}": str(path.resolve()) for name, path in helpers.items()}}
        self.environment.pop("GATEHOUSE_PROXY", None)  # it would also replace etcd's proxy in comparisons
        # The scripts must import their own harness.
        self.environment.pop("PYTHONPATH", None)
        self.python = source / "tests/python"
        self.proxy = programs.proxy

    def run(self, name: str) -> list[differences.Difference]:
        log, began = self.logs / f"{name}.log", time.monotonic()
        with log.open("wb") as file:
            code = subprocess.run(["timeout", "--kill-after=10", str(TIMEOUT_S), self.python, self.scripts[name],
                                   "--proxy", self.proxy],
                                  stdin=subprocess.DEVNULL, stdout=file, stderr=file, env=self.environment, cwd=self.logs,
                                  check=False).returncode
        output = log.read_text(encoding="utf-8", errors="replace")
        if code == cluster.SKIPPED:
            self.skipped.add(name)
            print(f"{name} is skipped: {cluster.tail(output, 1)}", flush=True)
            return []
        found = unittest_output.failures(name, code, output)
        # tests/run finds skipped cases by these lines.
        skips = re.findall(r"(?m)^.*\bskipped(?::| ['\"]).*", output)
        print("\n".join([f"{name}: {len(found)} failed, {time.monotonic() - began:.0f} s", *skips]), flush=True)
        return found


def main() -> int:
    parser = support.argument_parser(__doc__)
    for name, default in HELPERS.items():
        parser.add_argument("--" + name.replace("_", "-"), type=pathlib.Path, default=cluster.ROOT / "build/release" / default,
                            metavar="FILE", help=f"a helper of the scripts (default: build/release/{default})")
    parser.add_argument("-j", dest="jobs", type=int, default=2, help="number of scripts to run at once (default: 2)")
    parser.add_argument("names", nargs="*", metavar="SCRIPT", help="for example, watch_get (default: all)")
    options = parser.parse_args()
    suite = Suite(options.current, {name: getattr(options, name) for name in HELPERS})
    names = options.names or list(suite.scripts)
    if not names or set(names) - suite.scripts.keys():
        parser.error(f"the previous release has these scripts: {' '.join(suite.scripts)}")
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(suite.run, [name for name in names if name not in SERIAL]))
    results += [suite.run(name) for name in names if name in SERIAL]
    not_run = (suite.scripts.keys() - set(names)) | suite.skipped
    return differences.judge([each for result in results for each in result],
                             [entry for entry in accepted.END_TO_END if entry.name.partition("/")[0] not in not_run])


if __name__ == "__main__":
    sys.exit(main())
