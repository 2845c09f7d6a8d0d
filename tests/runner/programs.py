"""Points the tests of whole programs at the programs that are shipped, and repeats their TLS cases with mbed TLS.

CMake registers tests with the dynamically linked programs in bin/. The runner substitutes those in bin/static, which are the
files that packaging/archive packs. A new test needs no entry here.
"""

import ast
import dataclasses
import platform
import re

import stages
from catalog import Test

# Tests that keep the programs they were registered with, and why.
UNCHANGED = {
    r"crash/(disk|stall)": "they inject disk faults with LD_PRELOAD, which a static program ignores",
    r"e2e/machine_sizes": "it imitates a large host with LD_PRELOAD",
    r"compatibility/end_to_end": "the previous release's scripts expect the build directory directly above the programs",
    r"packages/.*": "each tests the programs of one way to install",
}
SETS_UP_TLS = re.compile(r"certificates\.make\(|auto-tls")
SERVERS = "gatehouse-member|gatehouse-proxy"


def can_link_statically() -> bool:
    """Whether this is the system on which the archive is built. Others may lack some static libraries."""
    try:
        return platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm"
    except OSError:
        return False


def tls_arguments(test: Test) -> list[str] | None:
    """The arguments that select a test's TLS cases: none if all may use TLS, and None if no case does."""
    if not re.search(SERVERS, " ".join(test.built_paths())):
        return None
    if '"--tls"' in test.definition:
        return []
    script = test.scripts()[0]
    text = script.read_text(encoding="utf-8")
    lines = {number for number, line in enumerate(text.split("\n"), 1) if SETS_UP_TLS.search(line)}
    if not lines or not script.name.endswith("_test.py") or re.fullmatch(stages.WITH_BOTH_TLS_ENGINES, test.name):
        return None
    if test.name.endswith("-go"):
        return []  # its few cases may be other ones than those that set up TLS themselves
    arguments = []
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_") and node.col_offset > 0:
            inside = lines.intersection(range(node.lineno, (node.end_lineno or 0) + 1))
            arguments += ["-k", f"*.{node.name}"] if inside else []
            lines -= inside
    return [] if lines else arguments  # the remaining lines are in fixtures or helpers


def redirected(test: Test, directory: str, names: str) -> Test:
    """Takes the programs that match `names` from bin/DIRECTORY."""
    old = f"{test.build}/bin"
    # For scripts that start a program without naming it in their command. GATEHOUSE_PROXY would also replace etcd's proxy.
    definition = test.with_environment(GATEHOUSE_MEMBER=f"{old}/gatehouse-member", GATEHOUSECTL=f"{old}/gatehousectl").definition
    definition = re.sub(rf'{re.escape(old)}(?=(/({names}))?[";])', lambda _: f"{old}/{directory}", definition)
    return dataclasses.replace(test, definition=definition)


def with_mbedtls(test: Test, arguments: list[str]) -> Test:
    variant = test.renamed("-mbedtls")
    definition = variant.definition.replace(")\n", "".join(f' "{word}"' for word in arguments) + ")\n", 1)
    return redirected(dataclasses.replace(variant, definition=definition), "mbedtls", SERVERS)


def shipped(test: Test) -> list[Test]:
    """What runs in place of a test of the release build."""
    if not stages.runs_programs(test) or any(re.fullmatch(pattern, test.name) for pattern in UNCHANGED):
        return [test]
    static, arguments = redirected(test, "static", "|".join(stages.PROGRAMS)), tls_arguments(test)
    return [static] if arguments is None else [static, with_mbedtls(test, arguments)]
