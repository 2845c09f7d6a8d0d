"""The command line and the frame of the tests that use drivers."""

import argparse
import contextlib
import os
import pathlib
import resource
import signal
import sys
import tempfile
from collections.abc import Iterator

from tests.lib import cluster, seeds

LANGUAGES = ("go", "python", "node", "java")


def describe(error):
    """One line, also for grpcio's errors."""
    return f"{error.code().name}: {error.details()}" if hasattr(error, "details") else f"{type(error).__name__}: {error}"


@contextlib.contextmanager
def killing(pid: int) -> Iterator[None]:
    """Kills a process that is not a child at the end of the block, unless it has exited."""
    # Some builds of Python lack os.pidfd_open(). This file also becomes unreadable when the process is gone, even if its ID is reused.
    with open(f"/proc/{pid}/stat", "rb", buffering=0) as status:
        try:
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                status.read()
                os.kill(pid, signal.SIGKILL)


def add_selection(parser, flag, names):
    parser.add_argument(flag, nargs="+", choices=list(names), default=list(names), metavar="NAME", help=", ".join(names))


def argument_parser(description, languages=LANGUAGES):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", default=cluster.OURS, help="a kind (tests/lib/cluster.py) or a program")
    parser.add_argument("--proxy", type=os.path.abspath, help="the proxy program")
    parser.add_argument("--seed", type=int, default=seeds.choose())
    if languages:
        add_selection(parser, "--clients", languages)
    return parser


def main(run, options):
    """Calls run(options, directory, exit_stack), which returns a list of failures, and exits."""
    print(f"seed {options.seed}", flush=True)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory(prefix="gatehouse-clients-") as directory:
        try:
            with contextlib.ExitStack() as stack:
                failures = run(options, pathlib.Path(directory), stack)
        except cluster.NotHere as missing:
            print(f"skipped: {missing}")
            sys.exit(cluster.SKIPPED)
        if failures:
            for log in sorted(pathlib.Path(directory).rglob("*.log")):
                print(f"==== {log.relative_to(directory)}\n{cluster.tail(log.read_text(errors='replace'), 8)}")
    for failure in failures:
        print(f"FAILED {failure}")
    print(f"{len(failures)} failures with seed {options.seed}")
    sys.exit(1 if failures else 0)
