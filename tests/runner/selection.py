"""Finds the changed files, and the tests that cover them. File names are relative to the top of the tree."""

import fnmatch
import functools
import os
import pathlib
import re
import subprocess
from collections.abc import Iterable

from catalog import ROOT, Test
from stages import CLANG_TIDY
from table import ROWS

ALWAYS = "runner/selection"
BY_FILE_NAME = {
    r".*\.(cc|h)|\.clang-.*": "lint/format lint/tidy lint/includes messages",
    r".*\.py|ruff\.toml": "lint/python",
    r".*\.[cm]?js": "lint/javascript",
    r".*\.sh|[^.]*": "lint/shell",
    r".*\.md": "pages",
}
IMPORT_PATH = ("", "dashboards", "packaging/manuals", "tests/lint", "tests/runner")  # as in tests/python


def git(*words: str) -> str:
    return subprocess.run(["git", *words], capture_output=True, text=True, check=True).stdout


def changed_files(since: str | None) -> list[str]:
    """The work tree's differences from its merge base with `since`, which defaults to the upstream branch or else HEAD."""
    try:
        base = git("merge-base", "HEAD", since or "@{upstream}").strip()
    except subprocess.CalledProcessError:
        if since:
            raise
        base = "HEAD"
    # A moved file counts in both of its directories.
    listing = git("diff", "--name-only", "--no-renames", "-z", base) + git("ls-files", "--others", "--exclude-standard", "-z")
    return sorted(listing.split("\0")[:-1])


def files_below(paths: Iterable[str]) -> list[str]:
    return git("ls-files", "--cached", "--others", "--exclude-standard", "--error-unmatch", "-z", "--", *paths).split("\0")[:-1]


def matching(patterns: str, tests: Iterable[Test]) -> set[str]:
    names = [test.name for test in tests]
    return {name for pattern in patterns.split() for name in fnmatch.filter(names, pattern)}


@functools.cache
def text_of(name: str) -> str:
    return (ROOT / name).read_text(encoding="utf-8") if (ROOT / name).is_file() else ""


@functools.cache
def references(name: str) -> set[str]:
    """The files that a script may import, or that a C++ file of the tests includes. They need not exist."""
    if not name.endswith(".py"):
        return set(re.findall(r'(?m)^#include "(.*)"', text_of(name))) if name.startswith("tests/") else set()
    modules = re.findall(r"(?m)^ *import ([\w.]+)", text_of(name))
    for package, members in re.findall(r"(?m)^ *from ([\w.]+) import (\([^)]*|.*)", text_of(name)):
        modules += [package, *(f"{package}.{member}" for member in re.findall(r"\w+", members))]
    return {os.path.join(directory, module.replace(".", "/") + ".py") for module in modules for directory in IMPORT_PATH}


def files_of(test: Test) -> set[str]:
    """A test's sources, its helpers, and the product's headers that these include directly."""
    found: set[str] = set()
    pending = set(test.sources())
    while pending:
        found |= pending
        pending = {other for name in pending for other in references(name)} - found
    return found


class Selector:
    def __init__(self, tests: list[Test]) -> None:
        self.tests = tests
        self.files = {test.name: files_of(test) for test in tests}
        self.by_directory: dict[str, list[Test]] = {}
        for test in tests:
            self.by_directory.setdefault(str(test.directory.relative_to(test.build)), []).append(test)

    def covering(self, changed: Iterable[str]) -> set[str]:
        """The names of the tests, of any stage."""
        return {test for name in changed for test in self._covering(pathlib.PurePath(name))}

    def _covering(self, file: pathlib.PurePath) -> set[str]:
        checks = [names for pattern, names in BY_FILE_NAME.items() if re.fullmatch(pattern, file.name)]
        listed = matching(" ".join([ALWAYS, *checks]), self.tests) | self._listed_for(file)
        if file.suffix == ".md":  # some tests run the commands of a page
            return listed | {test.name for test in self.tests if any(file.name in text_of(name) for name in test.sources())}
        readers = {name for name, files in self.files.items() if str(file) in files}
        if file.parts[0] == "tests":
            # A suite without sources links the objects of another one in its suite.
            return listed | readers | {test.name for test in self._suite_of(file) if not readers or not self.files[test.name]}
        return listed | readers | self._unit_tests_of(file)

    def _listed_for(self, file: pathlib.PurePath) -> set[str]:
        """The tests that tests/table.toml lists for the nearest path. For tests/ itself, imports and includes decide."""
        for path in map(str, (file, *file.parents)):
            if (rows := [row for row in ROWS if path in row.covers]) or path == "tests":
                return {test.name for test in self.tests if any(row.matches(test) for row in rows)}
        return set()

    def _suite_of(self, file: pathlib.PurePath) -> list[Test]:
        """The tests that the nearest directory below tests/ registers."""
        return next((self.by_directory[str(path)] for path in file.parents[:-2] if str(path) in self.by_directory), [])

    def _unit_tests_of(self, file: pathlib.PurePath) -> set[str]:
        """Those in the same directory below tests/, and those that include a header of the file's directory."""
        directory, suite = str(file.parent), self._suite_of("tests" / file)
        return {test.name for test in self.tests
                if test.is_gtest and (test in suite or directory in map(os.path.dirname, self.files[test.name]))}


def with_lint_scope(test: Test, changed: Iterable[str]) -> Test:
    """Keeps clang-tidy from checking the whole tree when their cache is empty."""
    if test.name not in CLANG_TIDY:
        return test
    directories = {os.path.dirname(name) for name in changed if name.endswith((".cc", ".h"))}
    return test.with_environment(GATEHOUSE_LINT_DIRECTORIES=":".join(sorted(directories)))
