"""The stages, and what their tests need besides the build. tests/table.toml assigns the tests to them."""

import dataclasses
import re
from collections.abc import Sequence

from catalog import Test
from table import row_of


@dataclasses.dataclass(frozen=True)
class Stage:
    summary: str
    presets: tuple[str, ...] = ("release",)
    packages: tuple[str, ...] = ()  # groups of tests/lib/dependencies.sh
    needs: tuple[str, ...] = ()  # prerequisites; see below
    targets: tuple[str, ...] = ()  # built with the whole stage although no test runs them
    jobs_per_core: float = 1.5  # tests of whole programs mostly wait for timers


# Prerequisites: commands that fetch or compile other programs. Tests call them too; running them first keeps that time out of
# the tests' limits. Those that need Go, the Git history or a client's registry fail in a stage that does not declare them.
ETCD_37 = "tests/oracle/build_go 3.7"
ETCD_36 = "tests/oracle/build_go 3.6"
GO_CLIENT = "tests/clients/build_go"
DRIVERS = tuple(f"tests/clients/install_driver {language}" for language in ("go", "python", "node", "java"))
HISTORY_CHECKER = "tests/crash/build_go"
DASHBOARD_VALIDATOR = "tests/dashboards/build_go"
NGINX_HAPROXY_PROMETHEUS = "examples/zero-downtime/unpack"
S3_SERVERS = ("tests/oracle/seaweedfs", "tests/oracle/minio")
LATEST_RELEASE = "tests/compatibility/previous_release programs"

STAGES = {
    "default": Stage("most unit tests and the main tests of whole programs",
                     needs=(NGINX_HAPROXY_PROMETHEUS,), jobs_per_core=4),
    "lint": Stage("linters on the lines since the latest release, and clang's warnings", packages=("lint",), jobs_per_core=1),
    "integration": Stage("what else guards data and answers: the other unit tests, released data, simulator seeds, crashes, and "
                         "comparisons with etcd 3.7 and with a direct client", packages=("network",), jobs_per_core=2,
                         needs=(ETCD_37, *DRIVERS, HISTORY_CHECKER)),
    "asan": Stage("unit tests and a cluster with faults under AddressSanitizer and UndefinedBehaviorSanitizer",
                  presets=("asan-ubsan",), needs=(HISTORY_CHECKER,), jobs_per_core=1),
    "regression": Stage("the tests of single features that are too slow for CI; --changed runs those that cover a change",
                        packages=("network",), jobs_per_core=2,
                        needs=(ETCD_37, ETCD_36, GO_CLIENT, *DRIVERS, HISTORY_CHECKER, NGINX_HAPROXY_PROMETHEUS)),
    "extended": Stage("the remaining conformance, cluster, crash and end-to-end tests, examples, dashboards, S3 servers and the web page",
                      targets=("all",),
                      needs=(ETCD_37, ETCD_36, GO_CLIENT, HISTORY_CHECKER, DASHBOARD_VALIDATOR, NGINX_HAPROXY_PROMETHEUS)),
    "network": Stage("client libraries during faults, proxied against direct clients, and clusters with DNS names, firewalls and delay",
                     packages=("network",), needs=(ETCD_37, *DRIVERS)),
    "compatibility": Stage("a rolling upgrade from the latest release, its recording, and set-ups of earlier releases",
                           jobs_per_core=1, needs=(LATEST_RELEASE, HISTORY_CHECKER)),
    "soak": Stage("long runs of the simulator, of crashes and of mixed clusters", needs=(ETCD_37, ETCD_36)),
    "analyzer": Stage("Clang's static analyzer on the whole product", packages=("lint",)),
    "sanitizers": Stage("the cluster of the asan stage for five minutes, and the same and the unit tests with threads under ThreadSanitizer",
                        presets=("asan-ubsan", "tsan"), needs=(HISTORY_CHECKER,), jobs_per_core=1),
    "fuzz": Stage("every fuzz target: ten minutes for each program's client port, the parsers briefly",
                  presets=("fuzz",), packages=("fuzz",), targets=("fuzz-targets",), jobs_per_core=1),
    "systems": Stage("freshly installed Debian 12 and 13, a current compiler and libraries, and arm64 under qemu-user",
                     packages=("chroot", "arm64")),
    "packages": Stage("the archive, the image, packages, source installs, Kubernetes, and the manual's procedures in Debian guests",
                      packages=("chroot", "image"), needs=(ETCD_37,)),
}
# What single tests need besides. It is fetched only if they run.
EXTRAS = {
    r"e2e/backup_s3": Stage("S3 servers", needs=S3_SERVERS),
    r"ui/.*": Stage("Chromium", packages=("browser",)),
    r"guest/.*|examples/zero-downtime": Stage("qemu and the latest release", packages=("guest",), needs=(LATEST_RELEASE,)),
}
MAX_SHARED_JOBS_PER_CORE = 2  # beside the tests of another stage, which wait less
CI_STAGES = ("lint", "default", "integration", "asan")
CHANGED_STAGES = ("lint", "default", "integration", "regression")
SHARING_A_QUEUE = ("default", "integration", "regression")  # the others need more of the machine
CLANG_TIDY = ("lint/tidy", "lint/analyzer")
# Other scripts may start any of the programs without naming it on their command line.
PROGRAMS = {"gatehouse-member", "gatehouse-proxy", "gatehousectl"}
WITHOUT_PROGRAMS = (r"lint/.*|runner/.*|pages|messages|thresholds|compatibility/(differences|recording)|conformance/transcript|"
                    r"bench/(paired|side_by_side)|packages/(quickstart-.*|current_libraries)")
WITH_BOTH_TLS_ENGINES = r"e2e/(cert_command|certificate_reload|certificate_table|setup)"
WITH_ALL_INSTALLED_PROGRAMS = r"packages/(deb|release|source_install)|guest/.*|e2e/lifecycle|examples/cpp"


def stage_of(test: Test, preset: str) -> str | None:
    """Returns None for a test that this preset registers but that only runs in another one."""
    if (row := row_of(test)) and preset in STAGES[row.stage].presets:
        return row.stage
    if preset == "asan-ubsan":
        return "asan" if test.is_gtest and test.suite in ("common", "etcd", "member", "proxy", "fuzz") else None
    return "default" if preset == "release" else None


def start_order(test: Test) -> tuple[bool, int]:
    """The longest tests start first, so that no queue ends with one of them alone. The short unit tests fill the idle time."""
    row = row_of(test)
    return test.is_gtest, row.rank if row else 0


def joined(summary: str, parts: Sequence[Stage]) -> Stage:
    """A stage with the packages, prerequisites and targets of all parts."""
    return Stage(summary, packages=tuple(dict.fromkeys(group for part in parts for group in part.packages)),
                 needs=tuple(dict.fromkeys(command for part in parts for command in part.needs)),
                 targets=tuple(target for part in parts for target in part.targets),
                 jobs_per_core=parts[0].jobs_per_core if len(parts) == 1
                 else min(max(part.jobs_per_core for part in parts), MAX_SHARED_JOBS_PER_CORE))


def with_extras(stage: Stage, tests: list[Test]) -> Stage:
    extras = [extra for pattern, extra in EXTRAS.items() if any(re.fullmatch(pattern, test.name) for test in tests)]
    return dataclasses.replace(joined(stage.summary, [stage, *extras]), jobs_per_core=stage.jobs_per_core)


def split_go_cases(test: Test) -> list[Test]:
    """The default stage needs no Go, so the cases that are marked @needs_go (lib/go_cases.py) run as NAME-go in a later one."""
    marked = any(re.search(r"@[\w.]*needs_go", script.read_text(encoding="utf-8")) for script in test.scripts())
    if not marked or stage_of(test, "release") != "default":
        return [test]
    return [test.with_environment(GATEHOUSE_GO_CASES="none"), test.renamed("-go").with_environment(GATEHOUSE_GO_CASES="only")]


def runs_programs(test: Test) -> bool:
    return bool(test.scripts()) and not re.fullmatch(WITHOUT_PROGRAMS, test.name)


def targets_of(test: Test, outputs: dict[str, str]) -> set[str]:
    """The Ninja targets that a test needs. `outputs` maps the build's files to their rules."""
    if test.is_gtest:
        return {test.program}
    if test.name in CLANG_TIDY:
        return {path for path, rule in outputs.items() if rule == "CUSTOM_COMMAND" and path.endswith((".h", ".inc"))}
    if re.fullmatch(WITHOUT_PROGRAMS, test.name):
        return set()
    targets = {path for path in test.built_paths() if path in outputs}
    if test.name.startswith(("asan/", "tsan/")):
        return targets
    if re.fullmatch(WITH_ALL_INSTALLED_PROGRAMS, test.name):
        targets.add("programs")
    if test.name.endswith("-mbedtls") or re.fullmatch(WITH_BOTH_TLS_ENGINES, test.name):
        targets |= {f"gatehouse-{server}-{engine}" for server in ("member", "proxy") for engine in ("mbedtls", "openssl")}
    if test.suite in ("packages", "guest") or test.name == "examples/cpp":
        targets.add("gatehouse-manuals")
    if any(path.startswith("bin/static/") for path in targets):
        targets.add("static-programs")
    return targets | PROGRAMS if runs_programs(test) else targets
