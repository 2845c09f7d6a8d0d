#!/usr/bin/env python3
"""What is newer than release 0.1.0 is written as the project's tools want it. Older lines change where work takes one.

    lint.py format [--all]       the lines of C++ in files changed since TIDIED, or in all, by clang-format
    lint.py tidy [--all]         the lines of C++ since TIDIED, or all, which takes half an hour, by clang-tidy
    lint.py python               new files of Python, by ruff and mypy
    lint.py includes             the direction of includes between directories
"""

import argparse
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE = "ea38c88"
CLANG_FORMAT = 14  # other versions lay out code differently
CLANG_TIDY = 22  # skips the system headers, which took older versions three quarters of their time
SKIPPED = 77
# The lines from RELEASE up to this commit have passed clang-format and clang-tidy. Each unit that has changed since
# takes about ten seconds: move this on to a commit at which lint/format and lint/tidy have passed.
TIDIED = "17d0ce8"
SOURCES = ("*.cc", "*.h")
# What each directory may include. The first entry that a path begins with applies.
LAYERS = {
    "common/base/": ("common/base/",),
    "common/": ("common/", "proto/health.", "proto/reflection_"),
    "etcd/": ("etcd/", "common/", "proto/"),
    "member/": ("member/", "etcd/", "common/", "proto/"),
    "proxy/": ("proxy/", "etcd/", "common/", "proto/"),
    "ctl/offline/": ("ctl/", "member/", "etcd/", "common/", "proto/"),
    "ctl/": ("ctl/", "etcd/", "common/", "proto/"),
}


class NotHereError(Exception):
    """What is needed cannot be had on this machine."""


def tool(name: str, version: int) -> str:
    found = shutil.which(f"{name}-{version}")
    if found is None:
        raise NotHereError(f"{name}-{version} is not installed")
    return found


def git(*words: str) -> str:
    return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True, check=True).stdout


def check_history(commit: str) -> None:
    if shutil.which("git") is None or not (ROOT / ".git").exists():
        raise NotHereError("without the Git history, new code cannot be told from old")
    known = subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False)
    if known.returncode != 0:
        raise NotHereError(f"the Git history does not reach back to {commit}")


def changes(everything: bool) -> str:
    """The diff since RELEASE. Unless `everything`, without the files that are unchanged since TIDIED."""
    diff = git("diff", "-U0", "-M", "-l0", RELEASE, "--", *SOURCES)
    if everything:
        return diff
    check_history(TIDIED)
    recent = set(git("diff", "--name-only", TIDIED).split())
    return "".join(part for part in re.split(r"(?m)^(?=diff --git )", diff) if part.partition("\n")[0].partition(" b/")[2] in recent)


def format_lines(everything: bool) -> int:
    command = [tool("clang-format-diff", CLANG_FORMAT), "-p1", "-style=file", "-binary", tool("clang-format", CLANG_FORMAT)]
    done = subprocess.run(command, input=changes(everything), capture_output=True, text=True, cwd=ROOT, check=True)
    print(done.stdout)
    if done.stdout:
        print("Mend it: git diff -U0 " + RELEASE + " -- '*.cc' '*.h' | " + f"clang-format-diff-{CLANG_FORMAT} -p1 -i")
    return 1 if done.stdout else 0


def new_lines(since: str) -> dict[str, list[list[int]]]:
    """{file: [[first, last], ...]}, without moved lines, includes, comments and blank lines."""
    check_history(since)
    # Git reports moved lines only by color. Here, the lines that are really new are the only green ones.
    colors = {"new": "green", "newMoved": "blue", "meta": "normal", "frag": "normal"}
    diff = git(*(word for slot, color in colors.items() for word in ("-c", f"color.diff.{slot}={color}")),
               "diff", "-U0", "-M", "-l0", "--color=always", "--color-moved=blocks", "--color-moved-ws=ignore-all-space",
               since, "--", *SOURCES)
    lines: dict[str, list[list[int]]] = {}
    path, number = "", 0
    for colored in diff.split("\n"):
        line = re.sub(r"\x1b\[[\d;]*m", "", colored)
        if line.startswith("+++ "):
            path = line[6:]
        elif found := re.match(r"@@ -\S+ \+(\d+)", line):
            number = int(found[1])
        elif line.startswith("+"):
            if colored.startswith("\x1b[32m") and not re.match(r"\+\s*(#include|//|$)", line):
                spans = lines.setdefault(path, [])
                if spans and spans[-1][1] == number - 1:
                    spans[-1][1] = number
                else:
                    spans.append([number, number])
            number += 1
    return lines


def sources_by_unit(build: pathlib.Path) -> dict[pathlib.Path, set[str]]:
    """What is compiled, and the sources that each has: one, or those that it includes."""
    found = {}
    for unit in json.loads((build / "compile_commands.json").read_text()):
        path = pathlib.Path(unit["directory"], unit["file"])
        if path.parent.name == "units":
            found[path] = set(re.findall(r'"(.*)"', path.read_text()))
        elif path.is_relative_to(ROOT) and not path.is_relative_to(build):
            found[path] = {str(path.relative_to(ROOT))}
    return found


def tidy(build: pathlib.Path, everything: bool) -> int:
    """Sources that one unit has together are looked at together."""
    program = tool("clang-tidy", CLANG_TIDY)
    lines = new_lines(RELEASE if everything else TIDIED)
    # A header is looked at with the source beside it.
    wanted = {re.sub(r"\.h$", ".cc", name) for name in lines}
    units = sources_by_unit(build)
    # Clang cannot read GCC's precompiled headers. Parsing without them also finds the missing includes that they hide.
    database = build / "tidy"
    database.mkdir(exist_ok=True)
    commands = (build / "compile_commands.json").read_text()
    (database / "compile_commands.json").write_text(re.sub(r" -include .*?cmake_pch\.hxx\S*| -fpch-preprocess", "", commands))

    def passes(unit: pathlib.Path) -> bool:
        only = json.dumps([{"name": name, "lines": spans} for name, spans in lines.items()
                           if name in units[unit] or name.endswith(".h")], separators=(",", ":"))
        done = subprocess.run([program, "-p", database, "--quiet", f"--line-filter={only}", "--warnings-as-errors=*",
                               "--extra-arg=-Wno-error", "--extra-arg=-Wno-unknown-warning-option", "--extra-arg=-Qunused-arguments", unit],
                              capture_output=True, text=True, check=False)
        print(done.stdout, end="", flush=True)
        return done.returncode == 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        verdicts = list(pool.map(passes, [unit for unit, sources in units.items() if sources & wanted]))
    return 0 if all(verdicts) else 1


def wrong_includes() -> list[str]:
    tops = {layer.partition("/")[0] for layer in LAYERS}
    problems = []
    for file in sorted(file for top in tops for kind in SOURCES for file in (ROOT / top).rglob(kind)):
        name = file.relative_to(ROOT).as_posix()
        layer = next(layer for layer in LAYERS if name.startswith(layer))
        for header in re.findall(r'^\s*#\s*include\s*[<"]([^>"]+)', file.read_text(encoding="utf-8"), re.MULTILINE):
            if header.partition("/")[0] in (*tops, "proto", "tests", "..") and not header.startswith(LAYERS[layer]):
                problems.append(f"{name} includes {header}, but {layer} may only include {', '.join(LAYERS[layer])}")
    return problems


def python() -> int:
    tools = ROOT / "build/lint"
    if not (tools / "bin/ruff").exists():
        stage = tools.with_name(f"lint-{os.getpid()}")
        done = subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", stage,
                               "ruff==0.17.8", "mypy==2.5.0"], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            shutil.rmtree(stage, ignore_errors=True)
            raise NotHereError(f"ruff and mypy cannot be installed: {done.stderr.strip()[-200:]}")
        shutil.rmtree(tools, ignore_errors=True)
        stage.rename(tools)
    files = git("diff", "--diff-filter=A", "--name-only", RELEASE, "--", "*.py").split()
    result = subprocess.run([tools / "bin/ruff", "check", "--output-format=concise", *files], cwd=ROOT, check=False).returncode
    # A room at a time: each has a support.py of its own.
    for room in sorted({str(pathlib.Path(file).parent) for file in files}):
        mine = [file for file in files if str(pathlib.Path(file).parent) == room]
        paths = {"PYTHONPATH": str(tools), "MYPYPATH": f"{ROOT / room}:{ROOT / 'tests/lib'}"}
        result |= subprocess.run([sys.executable, "-m", "mypy", "--ignore-missing-imports", "--follow-imports=silent",
                                  "--cache-dir", ROOT / "build/mypy", "--no-error-summary", *mine], cwd=ROOT,
                                 env=os.environ | paths, check=False).returncode
    return 1 if result else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("format", "tidy", "python", "includes"))
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release", help="where compile_commands.json is")
    parser.add_argument("--all", action="store_true")
    options = parser.parse_args()
    if options.what == "includes":
        problems = wrong_includes()
        print(*problems, sep="\n")
        return 1 if problems else 0
    try:
        check_history(RELEASE)
        if options.what == "format":
            return format_lines(options.all)
        return tidy(options.build.resolve(), options.all) if options.what == "tidy" else python()
    except NotHereError as why:
        print(f"skipped: {why}")
        return SKIPPED


if __name__ == "__main__":
    sys.exit(main())
