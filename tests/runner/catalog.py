"""Lists the tests of a configured build directory before anything is compiled.

`ctest --show-only` omits the command of a program that is not built yet, so this reads the CTestTestfile.cmake files.
"""

import dataclasses
import os
import pathlib
import re
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]


@dataclasses.dataclass
class Test:
    """One CTest test, or one GoogleTest suite with all its cases."""

    name: str
    build: pathlib.Path
    directory: pathlib.Path  # in the build tree
    definition: str  # the CTest commands that register it, valid in any directory
    program: str = ""  # the target that has a GoogleTest suite
    gtest_sources: tuple[str, ...] = ()

    @property
    def is_gtest(self) -> bool:
        return bool(self.program)

    @property
    def suite(self) -> str:
        """Its directory directly below tests/."""
        return "".join(self.directory.relative_to(self.build).parts[1:2])

    def built_paths(self) -> list[str]:
        """The paths in its command and environment that lie in the build directory, relative to it."""
        return re.findall(re.escape(f"{self.build}/") + r'([^";]+)', self.definition)

    def scripts(self) -> list[pathlib.Path]:
        return [pathlib.Path(path) for path in re.findall(r'"(/[^"]+\.py)"', self.definition)]

    def sources(self) -> list[str]:
        """Its scripts, or the sources of a GoogleTest suite, relative to the top of the tree."""
        return [*self.gtest_sources, *(os.path.relpath(script, ROOT) for script in self.scripts())]

    def renamed(self, suffix: str) -> Test:
        definition = re.sub(rf'(?m)^(\w+\("{re.escape(self.name)})', rf"\1{suffix}", self.definition)
        return dataclasses.replace(self, name=self.name + suffix, definition=definition)

    def with_environment(self, **variables: str) -> Test:
        """CTest adds these to the test's variables, and to those of earlier calls."""
        changes = ";".join(f"{name}=set:{value}" for name, value in variables.items())
        line = f'set_tests_properties("{self.name}" PROPERTIES ENVIRONMENT_MODIFICATION "{changes}")\n'
        return dataclasses.replace(self, definition=self.definition + line)

    def matches(self, pattern: str) -> bool:
        """Whether `ctest -R pattern` may select it. GoogleTest cases are looked up in the sources."""
        if not self.is_gtest:
            return bool(re.search(pattern, self.name))
        return f"{self.name}/" in pattern or any(re.search(pattern, f"{self.name}/{case}") for case in ["", *self._cases()])

    def _cases(self) -> Iterator[str]:
        for name in self.sources():
            source = (ROOT / name).read_text(encoding="utf-8")
            yield from map(".".join, re.findall(r"TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)", source))


def read(build: pathlib.Path, directory: pathlib.Path | None = None) -> list[Test]:
    directory = directory or build
    tests: list[Test] = []
    file = directory / "CTestTestfile.cmake"
    for line in file.read_text(encoding="utf-8").splitlines(keepends=True):
        if found := re.match(r'subdirs\("(.*)"\)', line):
            tests += read(build, directory / found[1])
        elif found := re.match(r'include\("(.*/([^/]+?)_[0-9a-f]{8})_include\.cmake"\)', line):
            discovery = pathlib.Path(f"{found[1]}_discovery.cmake").read_text(encoding="utf-8")
            (name,) = re.findall(r"TEST_PREFIX \[==\[(.*)/\]", discovery)
            tests.append(Test(name, build, directory, line, found[2], tuple(re.findall(r"--source=([^]]+)", discovery))))
        elif found := re.match(r'add_test\("(.*?)" ', line):
            place = f'set_tests_properties("{found[1]}" PROPERTIES WORKING_DIRECTORY "{directory}")\n'
            tests.append(Test(found[1], build, directory, line + place))
        elif line.startswith("set_tests_properties("):
            tests[-1].definition += line
        elif line.strip() and not line.startswith("#"):
            # Ignoring the line could drop a test unnoticed.
            raise ValueError(f"{file}: unexpected line: {line}")
    return tests
