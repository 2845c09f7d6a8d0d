"""Builds and runs the tests. Without arguments, runs the default stage. Unknown options are passed to CTest."""

import argparse
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterable

import catalog
import programs
import selection
import stages
from catalog import ROOT, Test
from report import Report
from stages import STAGES

SKIPPED = 77
# CTest keeps 1 kB of a passed test's output by default, which would hide skipped cases.
OUTPUT_BYTES = 4 << 20


def shell(*words: str) -> None:
    """Calls one of the shell functions that the quickstart also uses."""
    script = 'source tests/lib/dependencies.sh; source cmake/build.sh; "$@"'
    subprocess.run(["bash", "-euo", "pipefail", "-c", script, "bash", *words], check=True)


def outputs_of(build: pathlib.Path) -> dict[str, str]:
    """The files that the build makes, with their Ninja rules."""
    listing = subprocess.check_output(["ninja", "-C", build, "-t", "targets", "all"], text=True)
    pairs = (line.rpartition(": ") for line in listing.splitlines())
    return {path: rule for path, _, rule in pairs if rule != "phony" and not path.startswith("/")}


class Runner:
    def __init__(self, options: argparse.Namespace, ctest_options: list[str]) -> None:
        self.options = options
        self.ctest_options = ctest_options
        self.report = Report()
        self.catalogs: dict[str, list[Test]] = {}
        self.times: list[str] = []
        self.failed_queues: list[pathlib.Path] = []

    def registered(self, preset: str) -> list[Test]:
        if preset not in self.catalogs:
            shell("configure_preset", preset, "-DGATEHOUSE_TESTS=ON")
            self.catalogs[preset] = catalog.read(ROOT / "build" / preset)
        return self.catalogs[preset]

    def select(self, name: str, preset: str, candidates: list[Test]) -> list[Test]:
        include, exclude = self.options.include, self.options.exclude
        tests = [part for test in candidates for part in stages.split_go_cases(test) if stages.stage_of(part, preset) == name]
        if preset == "release" and self.options.static:
            tests = [variant for test in tests for variant in programs.shipped(test)]
        return [test for test in tests
                if (not include or test.matches(include)) and not (exclude and re.search(exclude, test.name))]

    def run_stages(self, names: list[str], preset: str) -> None:
        began = time.monotonic()
        if preset == "fuzz":
            shell("install_dependencies", *STAGES["fuzz"].packages)
            if not shutil.which("clang++-22"):
                self.report.skip("fuzz/*", "clang++-22 is not installed")
                return
        by_stage = {name: self.select(name, preset, self.registered(preset)) for name in names}
        if not (self.options.include or self.options.exclude):
            self.report.failed += [f"the build registers no test of stage {name}" for name, tests in by_stage.items() if not tests]
        self.build_and_run(preset, by_stage, began)

    def run_changed(self, files: list[str]) -> None:
        registered = self.registered("release")
        names = selection.Selector(registered).covering(files)
        covering = [selection.with_lint_scope(test, files) for test in registered if test.name in names]
        if others := [test.name for test in covering if stages.stage_of(test, "release") not in stages.CHANGED_STAGES]:
            print(f"Related tests of slower stages, which you can run with -R: {' '.join(others)}")
        for queue, preset in queues_of(stages.CHANGED_STAGES):
            self.build_and_run(preset, {name: self.select(name, preset, covering) for name in queue}, time.monotonic())

    def build_and_run(self, preset: str, by_stage: dict[str, list[Test]], began: float) -> None:
        """Runs the tests of these stages as one queue, so that no core idles at the end of each."""
        parts = {name: stages.with_extras(STAGES[name], tests) for name, tests in by_stage.items() if tests}
        if not parts:
            return
        print(*(f"== {name}: {part.summary}" for name, part in parts.items()), sep="\n", flush=True)
        queue = stages.joined("+".join(parts), list(parts.values()))
        # For require_declared in lib/dependencies.sh.
        tests = [test if test.is_gtest else test.with_environment(GATEHOUSE_STAGE_NEEDS=":".join(part.needs))
                 for name, part in parts.items() for test in by_stage[name]]
        outputs = outputs_of(tests[0].build)
        targets = sorted({target for test in tests for target in stages.targets_of(test, outputs)})
        if not self.options.include:
            targets += queue.targets
        if self.options.list:
            print(*(test.name for test in tests), f"Builds in {preset}: {' '.join(targets)}",
                  *(f"Needs: {command}" for command in queue.needs), sep="\n")
            return
        shell("install_dependencies", *queue.packages)
        self.fetch_prerequisites(queue)
        if "static-programs" in targets:
            shell("unpack_prometheus_source")
        if targets:
            shell("build_preset", preset, "--", *targets)
        built = time.monotonic()
        seconds = self.run_ctest(ROOT / "build/stages" / queue.summary / preset, queue, tests)
        self.times.append(f"Preset {preset}: {built - began:.0f} s to fetch and build, {time.monotonic() - built:.0f} s to test")
        for name in parts:
            own = {test.name for test in by_stage[name]}
            total = sum(each for case, each in seconds.items() if case in own or case.partition("/")[0] in own)
            self.times.append(f"  Stage {name}: its tests add up to {total:.0f} s")

    def fetch_prerequisites(self, stage: stages.Stage) -> None:
        if "GATEHOUSE_ORACLE" not in os.environ:
            subprocess.run(["tests/oracle/unpack"], stdout=subprocess.DEVNULL, check=True)
        for command in stage.needs:
            print(f"Running {command}", flush=True)
            done = subprocess.run(shlex.split(command), capture_output=True, text=True, check=False)
            if done.returncode == SKIPPED:
                # Some tests silently leave out the comparisons that they cannot make.
                self.report.skip(f"checks that need {command}", done.stderr.strip())
            elif done.returncode != 0:
                print(done.stderr, file=sys.stderr)
                self.report.failed.append(command)

    def run_ctest(self, directory: pathlib.Path, stage: stages.Stage, tests: list[Test]) -> dict[str, float]:
        """Returns each test's duration."""
        directory.mkdir(parents=True, exist_ok=True)
        definitions = "".join(test.definition for test in sorted(tests, key=stages.start_order))
        (directory / "CTestTestfile.cmake").write_text(definitions, encoding="utf-8")
        results = directory / "results.xml"
        results.unlink(missing_ok=True)
        jobs = self.options.jobs or int(len(os.sched_getaffinity(0)) * stage.jobs_per_core)
        command = ["ctest", "--test-dir", str(directory), "-j", str(jobs), "--output-on-failure", "--progress",
                   "--output-junit", str(results), "--test-output-size-passed", str(OUTPUT_BYTES)]
        for flag, pattern in (("-R", self.options.include), ("-E", self.options.exclude)):
            command += [flag, pattern] if pattern else []
        code = subprocess.run([*command, *self.ctest_options], stdin=subprocess.DEVNULL, check=False).returncode
        failed_before = len(self.report.failed)
        seconds = self.report.read_junit(directory.name, results) if results.exists() else {}
        if code != 0 and len(self.report.failed) == failed_before:
            self.report.failed.append(f"CTest exited with {code} in {directory}")
        if len(self.report.failed) > failed_before:
            self.failed_queues.append(directory)
        return seconds


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    parser = argparse.ArgumentParser(
        prog="tests/run", description=__doc__, allow_abbrev=False, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="stages:\n" + "\n".join(f"  {name:15}{stage.summary}" for name, stage in STAGES.items()))
    parser.add_argument("--full", nargs="*", choices=list(STAGES), metavar="STAGE", help="run these stages, or all of them")
    parser.add_argument("--ci", action="store_true", help=f"run the stages {', '.join(stages.CI_STAGES)}; fail on any skip")
    parser.add_argument("--changed", nargs="*", type=os.path.abspath, metavar="PATH",
                        help="run the tests that cover your changes, or these files and directories")
    parser.add_argument("--since", metavar="COMMIT", help="the base of --changed (default: the upstream branch, or else HEAD)")
    parser.add_argument("--static", action=argparse.BooleanOptionalAction,
                        help="test the archive's static programs instead of the quickstart's (default: with --ci, and with --full "
                             "on Debian 12)")
    parser.add_argument("-R", dest="include", metavar="REGEX",
                        help="build and run only the matching tests, by default from every stage of the release build")
    parser.add_argument("-E", dest="exclude", metavar="REGEX", help="exclude the matching tests")
    parser.add_argument("-j", dest="jobs", type=int, help="number of tests to run at once")
    parser.add_argument("-N", "--list", action="store_true", help="list the tests and their targets without building")
    options, ctest_options = parser.parse_known_args()
    if options.changed is not None and (options.ci or options.full is not None):
        parser.error("--changed cannot be combined with --full or --ci")
    if options.since and options.changed != []:
        parser.error("--since needs --changed without paths")
    if options.static is None:
        options.static = options.ci or (options.full is not None and programs.can_link_statically())
    if ctest_options and not ctest_options[0].startswith("-"):
        parser.error(f"unexpected argument {ctest_options[0]}; use --full STAGE or -R REGEX")
    for pattern in (options.include, options.exclude):
        try:
            re.compile(pattern or "")
        except re.error as error:
            parser.error(f"invalid regular expression {pattern}: {error}")
    return options, ctest_options


def chosen_files(options: argparse.Namespace) -> list[str]:
    try:
        files = selection.files_below(options.changed) if options.changed else selection.changed_files(options.since)
    except subprocess.CalledProcessError as error:
        sys.exit(f"{shlex.join(error.cmd)} failed: {error.stderr.strip()}")
    if not files:
        sys.exit("No file has changed. Name a directory, or a base such as --since HEAD~1.")
    return files


def chosen_stages(options: argparse.Namespace) -> list[str]:
    if options.changed is not None:
        return []
    if options.full is not None:
        return options.full or list(STAGES)
    if options.ci:
        return list(stages.CI_STAGES)
    return [name for name, stage in STAGES.items() if "release" in stage.presets] if options.include else ["default"]


def queues_of(names: Iterable[str]) -> list[tuple[list[str], str]]:
    """The stages of each queue, and its preset."""
    queues: dict[tuple[str, str], list[str]] = {}
    for name in names:
        for preset in STAGES[name].presets:
            queues.setdefault(("" if name in stages.SHARING_A_QUEUE else name, preset), []).append(name)
    return [(members, preset) for (_, preset), members in queues.items()]


def main() -> int:
    options, ctest_options = parse_arguments()
    os.chdir(ROOT)
    # Debian keeps tc and other tools that work in a user namespace off an ordinary user's PATH.
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    runner, names, began = Runner(options, ctest_options), chosen_stages(options), time.monotonic()
    report = runner.report
    try:
        subprocess.run(["cmake/install-dependencies", "tests"], check=True)
        if options.changed is not None:
            runner.run_changed(chosen_files(options))
        for queue in queues_of(names):
            runner.run_stages(*queue)
    except subprocess.CalledProcessError:
        report.failed.append("installing or building; see the error above")
    if options.list and not report.failed:
        return 0
    if not (report.passed or report.failed or report.skips):
        report.failed.append("no test matches; tests/run --full --list shows the names")

    for directory in runner.failed_queues:
        subprocess.run([sys.executable, "tests/lib/failures.py", directory], check=False)
    print("", *runner.times, f"Total: {time.monotonic() - began:.0f} s, {sum(os.times()[:4]):.0f} s of CPU", sep="\n")
    if names and (others := [name for name in STAGES if name not in names]):
        print(f"Stages not run: {', '.join(others)}. Run one with tests/run --full STAGE.")
    print(report.text(options.ci))
    return 0 if report.succeeded(options.ci) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
