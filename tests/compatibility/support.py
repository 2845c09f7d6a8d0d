"""Locates the two sets of programs that a compatibility test compares."""

import argparse
import pathlib
import subprocess
import sys

from tests.lib import cluster


class Programs:
    def __init__(self, directory: str | pathlib.Path) -> None:
        self.directory = pathlib.Path(directory).resolve()
        self.member = self.directory / "gatehouse-member"
        self.proxy = self.directory / "gatehouse-proxy"
        self.ctl = self.directory / "gatehousectl"
        for program in (self.member, self.proxy, self.ctl):
            if not program.is_file():
                raise argparse.ArgumentTypeError(f"{program} is missing")


def prerequisite(script: str, *words: str) -> pathlib.Path:
    """The directory that a script prepares. Skips the whole test if the script exits with 77."""
    done = subprocess.run([cluster.ROOT / script, *words], capture_output=True, text=True, check=False)
    if done.returncode == cluster.SKIPPED:
        print(f"skipped: {done.stderr.strip()}")
        sys.exit(cluster.SKIPPED)
    if done.returncode != 0:
        sys.exit(f"{script} failed:\n{done.stderr}")
    return pathlib.Path(done.stdout.strip())


def previous_source() -> pathlib.Path:
    return prerequisite("tests/compatibility/previous_release", "source")


def previous_programs() -> Programs:
    return Programs(prerequisite("tests/compatibility/previous_release", "programs"))


def argument_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--current", type=Programs, metavar="DIRECTORY", default=str(cluster.ROOT / "build/release/bin"),
                        help="the programs under test (default: build/release/bin)")
    return parser


def add_previous(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Programs, metavar="DIRECTORY",
                        help="the previous release's programs (default: built from the Git history)")


def previous_and_current(description: str | None) -> tuple[Programs, Programs]:
    """Parses the command line."""
    parser = argument_parser(description)
    add_previous(parser)
    options = parser.parse_args()
    return options.previous or previous_programs(), options.current
