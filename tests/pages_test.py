#!/usr/bin/env python3
"""That the pages say what is so: links lead somewhere, the programs of printed commands exist, the index lists each page,
and sources, options and tests that they name are there. Links that ship outside the manual lead somewhere too, and so do those
of the installed manual."""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[1]
BUILT = {"build", ".git", "node_modules"}
SHIPPED = ("common", "ctl", "dashboards", "etcd", "examples", "member", "packaging", "proxy")


def main() -> int:
    pages = {page.relative_to(ROOT): page.read_text(encoding="utf-8") for page in markdown_files()}
    problems = [f"{page}: {problem}" for page, text in pages.items()
                for problem in [*broken_links(page, text, pages), *missing_programs(text)]]
    problems += [f"{page}: {file} is not there" for page, text in pages.items() for file in missing_files(text)]
    known = options()
    problems += [f"{page}: no program has the option --{option}" for page, text in pages.items() if page.parts[0] == "docs"
                 for option in re.findall(r"(?<!`)`--([a-z][a-z0-9-]+)", text) if option not in known]
    index, architecture, testing = (pages[pathlib.Path("docs", name)] for name in ("README.md", "design/architecture.md", "design/testing.md"))
    problems += [f"docs/README.md: {page} is not listed" for page, text in pages.items()
                 if page.parts[0] == "docs" and page.name != "README.md" and f"({page.relative_to('docs')})" not in index]
    problems += [f"docs/design/architecture.md: the map names {place}, which is not there"
                 for place in places(architecture) if not (ROOT / place).exists()]
    problems += [f"docs/design/testing.md: there is no test {name}" for name in unknown_tests(testing)]
    problems += [f"{file}: {problem}" for file, link in shipped_links()
                 for problem in broken_links(pathlib.Path("README.md"), f"[](docs/{link})", pages)]
    problems += dead_links_when_installed()
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


def markdown_files() -> Iterator[pathlib.Path]:
    for directory, below, names in os.walk(ROOT):
        below[:] = sorted(set(below) - BUILT)
        yield from (pathlib.Path(directory, name) for name in sorted(names) if name.endswith(".md"))


def commands(text: str) -> list[list[str]]:
    """The lines of ```sh blocks; those of ```sh ignore are for other machines."""
    return [shlex.split(line, comments=True) for block in re.findall(r"^```sh\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
            for line in block.splitlines() if line.strip()]


def missing_programs(text: str) -> Iterator[str]:
    """Of the commands that name a program of this tree; a line that goes on in another way is a shell's."""
    for command in commands(text):
        program = command[0] if command else ""
        if re.match(r"(examples|tests|packaging)/", program) and not (
                (ROOT / program).is_file() and (ROOT / program).stat().st_mode & 0o111):
            yield f"the command {shlex.join(command)} names no program"


def broken_links(page: pathlib.Path, text: str, pages: dict[pathlib.Path, str], root: pathlib.Path = ROOT) -> Iterator[str]:
    text = re.sub(r"^```.*?^```", "", text, flags=re.MULTILINE | re.DOTALL)
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        if re.match(r"[a-z]+:", link):
            continue
        path, _, heading = link.partition("#")
        target = ((root / page).parent / path).resolve() if path else root / page
        if not target.exists():
            yield f"{link} leads nowhere"
        elif heading and heading not in headings(pages[target.relative_to(root)]):
            yield f"{link}: there is no such heading"


def shipped_links() -> Iterator[tuple[pathlib.Path, str]]:
    """Each file that names a page, with the link relative to docs/. Alerts and dashboards put a variable in place of docs/."""
    files = [file for directory in SHIPPED for file in sorted((ROOT / directory).rglob("*"))
             if file.is_file() and file.suffix not in (".md", ".pyc") and BUILT.isdisjoint(file.relative_to(ROOT).parts)]
    for file in files:
        for link in sorted(set(re.findall(r"(?:docs|\})/((?:reference/|design/)?[\w-]+\.md(?:#[\w-]+)?)", file.read_text(encoding="latin-1")))):
            if link not in ("README.md", "CHANGELOG.md"):
                yield file.relative_to(ROOT), link


def dead_links_when_installed() -> list[str]:
    with tempfile.TemporaryDirectory() as name:
        root = pathlib.Path(name).resolve()
        subprocess.run(["cmake", f"-DDESTINATION={root}", "-P", ROOT / "packaging/CopyManual.cmake"], check=True)
        pages = {page.relative_to(root): page.read_text(encoding="utf-8") for page in root.rglob("*.md")}
        return [f"installed {page}: {problem}" for page, text in pages.items() for problem in broken_links(page, text, pages, root)]


def missing_files(text: str) -> Iterator[str]:
    """Sources that the text names from the top of the tree."""
    for file in re.findall(r"`([a-z]+/[\w/]+\.(?:cc|h|py|md|proto))`", text):
        if (ROOT / file.partition("/")[0]).exists() and not (ROOT / file).exists():
            yield file


def options() -> set[str]:
    """Of the programs, by the tables that they are made from, and of scripts."""
    names: set[str] = set()
    for directory in ("member/options", "proxy/options", "proxy/layer4", "common/otlp", "ctl"):
        for file in (ROOT / directory).rglob("*.cc"):
            names.update(re.findall(r'"([a-z][a-z0-9-]+)"', file.read_text(encoding="utf-8")))
    for script in ("packaging/gatehouse-setup", "packaging/release", "tests/bench/side_by_side.py", "tests/run"):
        names.update(re.findall(r"--([a-z][a-z0-9-]+)", (ROOT / script).read_text(encoding="utf-8")))
    return names


def headings(text: str) -> set[str]:
    """As GitHub makes anchors of them."""
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in re.findall(r"^#+ (.+)$", text, re.MULTILINE)}


def places(text: str) -> Iterator[str]:
    """The paths in the first column of the map. A name without a slash lies beside the one before it."""
    section = text.partition("## The map")[2].partition("\n## ")[0]
    for row in re.findall(r"^\| (`[^|]*) \|", section, re.MULTILINE):
        parent = ""
        for name in re.findall(r"`([^`]*)`", row):
            path = name.rstrip("/") if "/" in name else parent + name
            parent = path.rpartition("/")[0] + "/" if "/" in path else ""
            yield path.partition("*")[0].rstrip("/")


def unknown_tests(text: str) -> Iterator[str]:
    """Of the second column: what CTest knows under no such name; of a name with a slash, what its directory does not name."""
    lists = {file.parent.relative_to(ROOT / "tests").as_posix(): file.read_text(encoding="utf-8")
             for file in (ROOT / "tests").rglob("CMakeLists.txt")}
    defined = set(re.findall(r"(?:gatehouse_test\(|add_test\(NAME )(\w+)", "".join(lists.values())))
    for row in re.findall(r"^\|[^|]*\|([^|]*)\|$", text, re.MULTILINE):
        for name in re.findall(r"`([^`]+)`", row):
            directory, _, test = name.rpartition("/")
            known = test.partition("*")[0].rstrip("-") in lists.get(directory, "") if directory else name in defined
            if not known and not (ROOT / name).is_file() and not (ROOT / f"tests/{name}_test.py").is_file():
                yield name


if __name__ == "__main__":
    sys.exit(main())
