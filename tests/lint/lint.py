#!/usr/bin/env python3
"""Checks every line that is newer than the latest release. Scripts written since the linters were introduced are checked whole.

    lint.py format       C++, by clang-format
    lint.py tidy         C++, by clang-tidy. Clang's own warnings, such as -Wthread-safety, count on old lines too
    lint.py analyzer     all of the product, by Clang's static analyzer
    lint.py python       Python, by ruff and mypy
    lint.py javascript   JavaScript, by ESLint
    lint.py shell        shell scripts, by shellcheck
    lint.py includes     the direction of includes between directories, in the whole tree

GATEHOUSE_LINT_DIRECTORIES (colon-separated) limits tidy and analyzer to the units that read a file in one of these directories.
"""

import argparse
import concurrent.futures
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence

from pass_cache import PassCache

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The lines of the latest release have passed. This baseline moves only with a release.
RELEASE = (ROOT / "tests/lib/latest_release").read_text(encoding="utf-8").strip()
BEFORE_LINTERS = "ea38c88"  # 0.1.0; its files are not required to pass as a whole
CLANG = 22  # other versions lay out code differently, and have other checks
SKIPPED = 77
SOURCES = ("*.cc", "*.h")
# What each directory may include. The first entry that a path begins with applies.
LAYERS = {
    "common/base/": ("common/base/",),
    "common/": ("common/", "proto/health.", "proto/reflection_"),
    "etcd/": ("etcd/", "common/", "proto/"),
    "member/": ("member/", "etcd/", "common/", "proto/"),
    "proxy/host/": ("proxy/host/", "proxy/keys/", "proxy/advertise/", "etcd/", "common/", "proto/"),
    "proxy/": ("proxy/", "etcd/", "common/", "proto/"),
    "ctl/offline/": ("ctl/", "member/", "etcd/", "common/", "proto/"),
    "ctl/": ("ctl/", "etcd/", "common/", "proto/"),
}
TOPS = {layer.partition("/")[0] for layer in LAYERS}
ANALYZER_CHECKS = ",".join(["-*", *(f"clang-analyzer-{group}.*" for group in ("core", "cplusplus", "deadcode", "security", "unix"))])
# The default depth takes minutes for each unit, most of them inside the standard library.
ANALYZER_DEPTH = "-Xclang -analyzer-config -Xclang mode=shallow,max-nodes=20000"


class NotHereError(Exception):
    """What is needed cannot be had on this machine."""


def tool(name: str, version: int) -> str:
    found = shutil.which(f"{name}-{version}")
    if found is None:
        raise NotHereError(f"{name}-{version} is not installed")
    return found


def git(*words: str) -> str:
    return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True, errors="replace", check=True).stdout


def check_history(commit: str) -> None:
    if shutil.which("git") is None or not (ROOT / ".git").exists():
        raise NotHereError("without the Git history, new code cannot be told from old")
    known = subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True, check=False)
    if known.returncode != 0:
        raise NotHereError(f"the Git history does not reach back to {commit}")


def format_lines() -> int:
    command = [tool("clang-format-diff", CLANG), "-p1", "-style=file", "-binary", tool("clang-format", CLANG)]
    diff = git("diff", "-U0", "-M", "-l0", RELEASE, "--", *SOURCES)
    done = subprocess.run(command, input=diff, capture_output=True, text=True, cwd=ROOT, check=False)
    print(done.stdout, done.stderr, sep="")
    if done.stdout:
        print(f"To fix this, run: git diff -U0 {RELEASE} -- '*.cc' '*.h' | clang-format-diff-{CLANG} -p1 -i")
    return 1 if done.stdout or done.returncode else 0


def new_lines(since: str, patterns: Sequence[str] = SOURCES) -> dict[str, list[list[int]]]:
    """{file: [[first, last], ...]}, without moved lines, includes, comments and blank lines."""
    check_history(since)
    # Git reports moved lines only by color. Here, the lines that are really new are the only green ones.
    colors = {"new": "green", "newMoved": "blue", "meta": "normal", "frag": "normal"}
    diff = git(*(word for slot, color in colors.items() for word in ("-c", f"color.diff.{slot}={color}")),
               "diff", "-U0", "-M", "-l0", "--color=always", "--color-moved=blocks", "--color-moved-ws=ignore-all-space",
               since, "--", *patterns)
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


def is_product(names: list[str]) -> bool:
    return all(name.partition("/")[0] in TOPS for name in names)


def is_fuzz_target(name: str) -> bool:
    return name.endswith("_fuzz.cc") or name.startswith("tests/fuzz/")


def sources_by_unit(build: pathlib.Path) -> dict[pathlib.Path, list[str]]:
    """What is compiled, and the sources that each has: one, or those that it includes."""
    found = {}
    for unit in json.loads((build / "compile_commands.json").read_text()):
        path = pathlib.Path(unit["directory"], unit["file"])
        if path.parent.name == "units":
            found[path] = re.findall(r'"(.*)"', path.read_text())
        elif path.is_relative_to(ROOT) and not path.is_relative_to(build):
            found[path] = [str(path.relative_to(ROOT))]
    return found


def clang_commands(build: pathlib.Path, flags: str) -> dict[pathlib.Path, list[dict[str, str]]]:
    """Each unit's entries in the compilation database, adapted to Clang."""
    commands: dict[pathlib.Path, list[dict[str, str]]] = {}
    # Left alone, Clang would take the standard library of the system's GCC, which may be older than the build's.
    gcc = os.path.dirname(output_of("g++", "-print-libgcc-file-name"))
    for entry in json.loads((build / "compile_commands.json").read_text()):
        # Clang cannot read GCC's precompiled headers. Parsing without them also finds the missing includes that they hide.
        entry["command"] = re.sub(r" -include .*?cmake_pch\.hxx\S*| -fpch-preprocess| --record-gcc-switches", "", entry["command"])
        entry["command"] = entry["command"].replace(" -mstringop-strategy=libcall", "")
        entry["command"] = re.sub(r" -f(no-exceptions|\w+-sections)", "", entry["command"])  # not every build has these
        entry["command"] += f" --gcc-install-dir={os.path.realpath(gcc)} -Wno-unknown-warning-option -Qunused-arguments {flags}"
        commands.setdefault(pathlib.Path(entry["directory"], entry["file"]), []).append(entry)
    return commands


def files_by_unit(database: pathlib.Path, entries: list[dict[str, str]]) -> dict[pathlib.Path, set[pathlib.Path]]:
    """Writes the database, and returns every file that a unit reads. Omits the units that cannot be preprocessed."""
    database.parent.mkdir(exist_ok=True)
    database.write_text(json.dumps(entries))
    done = subprocess.run([tool("clang-scan-deps", CLANG), f"--compilation-database={database}"],
                          capture_output=True, text=True, check=False)
    found: dict[pathlib.Path, set[pathlib.Path]] = {}
    resolve = functools.cache(lambda word: pathlib.Path(word.replace("\\", "")).resolve())
    for rule in done.stdout.replace("\\\n", "").splitlines():
        files = [resolve(word) for word in re.findall(r"(?:\\.|\S)+", rule.partition(": ")[2])]
        found.setdefault(files[0], set()).update(files)
    return found


def units_to_check(names: set[str], sources: dict[pathlib.Path, list[str]],
                   files: dict[pathlib.Path, set[pathlib.Path]]) -> list[pathlib.Path]:
    """A header is checked with the source beside it, or else with the smallest unit that includes it."""
    wanted = {re.sub(r"\.h$", ".cc", name) for name in names}
    chosen = [unit for unit in sources if wanted.intersection(sources[unit])]
    for path in sorted(ROOT / name for name in names):
        readers = [unit for unit in sources if path in files.get(unit, ())]
        if readers and set(readers).isdisjoint(chosen):
            chosen.append(min(readers, key=lambda unit: len(files[unit])))
    return chosen


@dataclasses.dataclass
class Check:
    """One run of a tool on one unit."""

    arguments: list[str]
    files: set[pathlib.Path]  # that it reads; empty if unknown
    other_inputs: Sequence[str] = ()


def run_checks(program: str, checks: list[Check]) -> int:
    """Runs the checks that have not passed with the same inputs before."""
    cache = PassCache(program, ROOT)
    if names := os.environ.get("GATEHOUSE_LINT_DIRECTORIES"):
        directories = {ROOT / name for name in names.split(":")}
        checks = [check for check in checks if not check.files or any(file.parent in directories for file in check.files)]

    def run(check: Check) -> str:
        inputs = ([*check.arguments, *check.other_inputs], check.files)
        entry = cache.entry(*inputs)
        if entry.exists():
            return "cached"
        done = subprocess.run([program, *check.arguments], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            print(done.stdout or done.stderr, end="", flush=True)
            return "failed"
        if check.files and cache.entry(*inputs) == entry:  # no file was edited meanwhile
            entry.touch()
        return "passed"
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(run, checks))
    print(f"Units: {len(results) - results.count('cached')} checked, {results.count('cached')} cached")
    return 1 if "failed" in results else 0


def tidy(build: pathlib.Path) -> int:
    """Checks the units that have new lines. Of the product and the fuzz targets, also those that read a changed file."""
    program = tool("clang-tidy", CLANG)
    lines = new_lines(RELEASE)
    sources, commands = sources_by_unit(build), clang_commands(build, "-Werror -Wthread-safety -D__clang_analyzer__")
    database = build / "tidy/compile_commands.json"
    files = files_by_unit(database, [entry for unit in sources for entry in commands[unit]])

    def check(unit: pathlib.Path) -> Check:
        # The filter is part of the cache key, so it names only the files that this unit reads.
        only = json.dumps([{"name": name, "lines": spans} for name, spans in lines.items()
                           if unit not in files or ROOT / name in files[unit]] or [{"name": "no new lines"}], separators=(",", ":"))
        # With -Werror, Clang's own warnings bypass the filter.
        arguments = ["-p", str(database.parent), "--quiet", f"--line-filter={only}", "--warnings-as-errors=*", str(unit)]
        return Check(arguments, files.get(unit, set()), [each["command"] for each in commands[unit]])

    changed = {ROOT / name for name in git("diff", "--name-only", "-z", RELEASE).split("\0")}
    affected = [unit for unit, names in sources.items()
                if (is_product(names) or any(map(is_fuzz_target, names))) and (unit not in files or files[unit] & changed)]
    return run_checks(program, list(map(check, dict.fromkeys([*affected, *units_to_check(set(lines), sources, files)]))))


def analyzer(build: pathlib.Path) -> int:
    """Follows the paths through every function of the product."""
    program, directory = tool("clang-tidy", CLANG), build / "analyzer"
    commands, entries = clang_commands(build, f"-Wno-error -D__clang_analyzer__ {ANALYZER_DEPTH}"), {}
    directory.mkdir(exist_ok=True)
    for unit, names in sources_by_unit(build).items():
        if is_product(names):
            # The analyzer ignores the functions of included sources, unless the main file has this word in its name.
            main_file = directory / f"UnifiedSource-{os.path.relpath(unit, ROOT).replace('/', '-')}"
            main_file.write_text("".join(f'#include "{name}"\n' for name in names))
            entry = commands[unit][0]
            entries[main_file] = entry | {"file": str(main_file), "command": entry["command"].replace(str(unit), str(main_file))}
    files = files_by_unit(directory / "compile_commands.json", list(entries.values()))
    arguments = ["-p", str(directory), "--quiet", f"--checks={ANALYZER_CHECKS}", "--warnings-as-errors=*"]
    return run_checks(program, [Check([*arguments, str(main_file)], files.get(main_file, set()), [entry["command"]])
                                for main_file, entry in entries.items()])


def libraries_in_reach() -> dict[str, set[str]]:
    """For each directory of the product that has a CMakeLists.txt: those whose libraries it links, also indirectly."""
    texts = {file.parent.relative_to(ROOT).as_posix(): re.sub(r"#.*|add_subdirectory\(.*", "", file.read_text(encoding="utf-8"))
             for top in TOPS for file in (ROOT / top).rglob("CMakeLists.txt")}
    homes = {name: directory for directory, text in texts.items() for name in re.findall(r"(?:add|gatehouse)_library\((\w+)", text)}
    reach = {directory: {directory} | {homes[word] for word in re.split(r"[\s()]+", text) if word in homes}
             for directory, text in texts.items()}
    for middle, beyond in reach.items():
        for reached in reach.values():
            if middle in reached:
                reached |= beyond
    return reach


def wrong_includes() -> list[str]:
    """A whole build merges directories, so its linker would not notice a library that is used but not declared."""
    reach = libraries_in_reach()

    def home(name: str) -> str | None:
        return next((str(path) for path in pathlib.PurePath(name).parents if str(path) in reach), None)

    def needs_linking(name: str, header: str) -> bool:
        return name.endswith(".cc") and (ROOT / header).with_suffix(".cc").exists()

    problems = []
    for file in sorted(file for top in TOPS for kind in SOURCES for file in (ROOT / top).rglob(kind)):
        name = file.relative_to(ROOT).as_posix()
        layer = next(layer for layer in LAYERS if name.startswith(layer))
        for header in re.findall(r'^\s*#\s*include\s*[<"]([^>"]+)', file.read_text(encoding="utf-8"), re.MULTILINE):
            if header.partition("/")[0] in (*TOPS, "proto", "tests", "..") and not header.startswith(LAYERS[layer]):
                problems.append(f"{name} includes {header}, but {layer} may only include {', '.join(LAYERS[layer])}")
            elif header.startswith("proxy/host/") and not re.fullmatch(r"proxy/([^/]+|(host|options)/.*)", name):
                problems.append(f"{name} includes {header}, but only the wiring and the options may include proxy/host/")
            elif needs_linking(name, header) and (user := home(name)) and (used := home(header)) and used not in reach[user]:
                problems.append(f"{name} includes {header}, but {user}/CMakeLists.txt names no library of {used}")
    return problems


def new_files(*patterns: str) -> list[str]:
    return git("diff", "--diff-filter=A", "-M", "-l0", "--name-only", "-z", BEFORE_LINTERS, "--", *patterns).split("\0")[:-1]


def check_scripts(whole: list[str], changed: dict[str, list[list[int]]], linter: Callable[[list[str]], list[str]]) -> int:
    """Reports all findings in `whole`, and those on the new lines of `changed`. `linter` returns them as FILE:LINE:TEXT."""
    def counts(finding: str) -> bool:
        place = re.match(r"([^:]+):(\d+):", finding)
        if place is None or place[1] in whole or place[1] not in changed:
            return True
        return any(first <= int(place[2]) <= last for first, last in changed[place[1]])

    files = sorted({*whole, *changed})
    findings = list(filter(counts, linter(files))) if files else []
    print(*findings, sep="\n")
    return 1 if findings else 0


def output_of(*command: str | pathlib.Path, **environment: str) -> str:
    """What a linter prints. All of ours exit with 1 for findings, and with more if they could not check."""
    done = subprocess.run(command, cwd=ROOT, env=os.environ | environment, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 1 or not done.stdout:
        done.check_returncode()
    return done.stdout


def python() -> int:
    tools = ROOT / "build/lint"
    if not (tools / "bin/ruff").exists():
        stage = tools.with_name(f"lint-{os.getpid()}")
        done = subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", stage,
                               "ruff==0.17.9", "mypy==2.5.0"], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            shutil.rmtree(stage, ignore_errors=True)
            raise NotHereError(f"ruff and mypy cannot be installed: {done.stderr.strip()[-200:]}")
        shutil.rmtree(tools, ignore_errors=True)
        stage.rename(tools)
    files = new_files("*.py")
    result = check_scripts(files, new_lines(RELEASE, ["*.py"]), lambda names: output_of(
        tools / "bin/ruff", "check", "--quiet", "--output-format=concise", *names).splitlines())
    # Outside the package `tests`, a script imports the modules of its own directory.
    standalone = {os.path.dirname(file) for file in files if not re.match(r"tests/(?!lint/|runner/)", file)}
    paths = {"PYTHONPATH": str(tools), "MYPYPATH": ":".join(sorted(standalone))}
    result |= subprocess.run([sys.executable, "-m", "mypy", "--ignore-missing-imports", "--follow-imports=silent",
                              "--explicit-package-bases", "--cache-dir", ROOT / "build/mypy", "--no-error-summary", *files],
                             cwd=ROOT, env=os.environ | paths, check=False).returncode
    return 1 if result else 0


def javascript() -> int:
    done = subprocess.run([ROOT / "tests/lint/eslint/install"], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == SKIPPED:
        raise NotHereError("ESLint cannot be installed")
    done.check_returncode()
    modules, patterns = done.stdout.strip(), ["*.js", "*.cjs", "*.mjs"]

    def eslint(names: list[str]) -> list[str]:
        report = output_of(f"{modules}/.bin/eslint", "--config=tests/lint/eslint/config.cjs", "--format=json", *names, NODE_PATH=modules)
        return [f"{os.path.relpath(file['filePath'], ROOT)}:{finding.get('line', 1)}: {finding['message']} ({finding['ruleId']})"
                for file in json.loads(report) for finding in file["messages"]]
    return check_scripts([*git("ls-files", "etcd/ui/*.js").split(), *new_files(*patterns)], new_lines(RELEASE, patterns), eslint)


def shell() -> int:
    if shutil.which("shellcheck") is None:
        raise NotHereError("shellcheck is not installed")

    def shellcheck(names: list[str]) -> list[str]:
        scripts = [name for name in names if (ROOT / name).is_file() and re.match(rb"#!.*\b(ba|da)?sh\b", (ROOT / name).read_bytes())]
        libraries = [name for name in names if name.endswith(".sh") and name not in scripts]
        command = ["shellcheck", "--format=gcc", "--external-sources", "--source-path=SCRIPTDIR:tests/lib"]
        # A library's variables are used by the scripts that source it (SC2034).
        return [finding for flags, group in (([], scripts), (["--shell=bash", "--exclude=SC2034"], libraries)) if group
                for finding in output_of(*command, *flags, *group).splitlines()]
    return check_scripts(new_files(), new_lines(RELEASE, ["."]), shellcheck)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("format", "tidy", "analyzer", "python", "javascript", "shell", "includes"))
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release", help="where compile_commands.json is")
    options = parser.parse_args()
    if options.what == "includes":
        problems = wrong_includes()
        print(*problems, sep="\n")
        return 1 if problems else 0
    try:
        if options.what == "analyzer":
            return analyzer(options.build.resolve())
        check_history(BEFORE_LINTERS)
        if options.what == "tidy":
            return tidy(options.build.resolve())
        return {"format": format_lines, "python": python, "javascript": javascript, "shell": shell}[options.what]()
    except NotHereError as why:
        print(f"skipped: {why}")
        return SKIPPED


if __name__ == "__main__":
    sys.exit(main())
