"""Which stage runs which test, and what the tests need besides the build.

A test belongs to the first stage of its preset with a pattern that matches its whole name. Any other test of the release
build belongs to the default stage, so a new test needs no entry here unless it needs more than that stage declares.
"""

import dataclasses
import re
from collections.abc import Sequence

from catalog import Test


@dataclasses.dataclass(frozen=True)
class Stage:
    summary: str
    patterns: tuple[str, ...] = ()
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
    "default": Stage("most unit tests, released data and the main tests of whole programs",
                     needs=(NGINX_HAPROXY_PROMETHEUS,), jobs_per_core=4),
    "lint": Stage("linters on the lines since the latest release, and clang's syntax check", (r"lint/(?!includes$).*",),
                  packages=("lint",), jobs_per_core=1),
    "integration": Stage("the rest of CI's release build: simulator seeds, faults, overload, and comparisons with etcd 3.7 and the "
                         "latest release", (
        # Too much CPU for the default stage.
        r"sim/(raft-)?(seeds|replay)", r"sim_linearizability_test", r"test_port_corpus",
        r"test_member_(mvcc|watch|lease|raft_simulation|backend|backup|membership|replica|transport)",
        r"test_proxy_(mirror|queue|services|upstream)", r"test_common_tls_openssl", r"rpc_stock_test",
        r"bench_.*", r"bench/(paired|side_by_side)", r"hardening", r"runner/.*", r"crash/files",
        r"conformance/(rest-1|mirror-grpc-etcd-3\.4)",
        r"e2e/(client_memory|heavy_requests|greedy_readers|large_delete|large_responses|broken_responses|proxy_large_events)",
        r"e2e/(fragmented_heap|setup|setup_groups|fleet|host_trouble|certificate_waits|mirror_auth|auth_changes.*|auth_callers)",
        r"cluster/(overload|snapshot|history|recovery|membership|graceful_stop|integrity|autopilot_(copy|rejoin))",
        # The proxy's mirrors, faults, life cycle and namespaces.
        r"e2e/(mirror_consistency|mirror_truth|mirrors_by_use|watch_contract|balancing|gateway|lifecycle)",
        r"e2e/((killed|frozen|impaired)_members|grpc_proxy_faults|deadlines|rolling|causes)", r"conformance/namespace-.*",
        # With Go.
        r"conformance/member-.*-etcd-3\.7", r"conformance/cluster-mirror-(grpc|rest)", r"e2e/(backup|doctor)_etcd", r"e2e/mistakes",
        r"conformance/(auth-matrix|odd-values|member-metrics|slow-log|old-data)",
        r"ctl/differential-member", r"cluster/(autopilot_)?mixed", r"clients/go-member", r"crash/cluster-five", r"e2e/certificate_table",
        r"cluster/(encodings|history_mixed)", r"clients/(scenarios|comparison|neighbors)-brief", r"network/brief", r".*-go",
        r"dashboards/(rules|states|prometheus|overview)", r"compatibility/(flags|routes|metrics)",
    ), packages=("network",), jobs_per_core=2,
        needs=(ETCD_37, ETCD_36, GO_CLIENT, *DRIVERS, HISTORY_CHECKER, NGINX_HAPROXY_PROMETHEUS)),
    "asan": Stage("unit tests and a cluster with faults under AddressSanitizer and UndefinedBehaviorSanitizer",
                  (r"asan/cluster",), presets=("asan-ubsan",), needs=(HISTORY_CHECKER,), jobs_per_core=1),
    "extended": Stage("the remaining conformance, cluster, crash and end-to-end tests, examples, dashboards, S3 servers and the web page", (
        r"conformance/(oracles|cluster|mirror-part)-.*", r"conformance/(etcdctl|rest|grpc)-(3|1-tls)", r"conformance/member-.*-etcd-3\.4",
        r"conformance/mirror-((etcdctl|random|rest)-.*|grpc-etcd-3\.7)", r"conformance/v2-(etcd-.*|proxy-.*|cluster)",
        r"conformance/(lock-election|grpc-1|etcdctl-1)", r"member/transport-interop", r"test_member_(wal|backend)/interop",
        r"clients/.*-oracle", r"ctl/(differential-.*|backups|data_directory|connection)",
        r"cluster/(corruption|many_keys|auth|taken_over|restart|backups|downgrade|lease)",
        r"cluster/autopilot_(join|space)", r"crash/(kill-oracle|cluster-.*|failover|stall|disk)",
        r"e2e/(slow_clients|discovery|registration|grpc_proxy_cache|odd_requests|memory|slow_disk)",
        r"e2e/(client_limits|range_stream|serializable_ordering|tracing|compaction|gone_clients)",
        r"examples/(?!zero-downtime).*", r"dashboards/(?!.*soak).*", r"bench/operations", r"e2e/(openapi|backup_faults|backup_s3)", r"ui/.*",
    ), targets=("all",), needs=(
        ETCD_37, ETCD_36, GO_CLIENT, HISTORY_CHECKER, DASHBOARD_VALIDATOR, NGINX_HAPROXY_PROMETHEUS)),
    "network": Stage("client libraries during faults, proxied against direct clients, and clusters with DNS names, firewalls and delay",
                     (r"clients/(scenarios|endurance|comparison|neighbors|restart|apiserver)", r"network/.*"), packages=("network",),
                     needs=(ETCD_37, *DRIVERS)),
    "compatibility": Stage("a rolling upgrade from the latest release, its recording, and set-ups of earlier releases", (
        r"compatibility/(?!differences$).*", r"e2e/(stolen_host|released_setups)",
    ), jobs_per_core=1, needs=(LATEST_RELEASE, HISTORY_CHECKER)),
    "soak": Stage("long runs of the simulator, of crashes and of mixed clusters", (
        r".*soak.*", r"sim/planted-bugs", r"cluster/(mixed_for_long|stops)", r"crash/kill(-few-writers)?",
    ), needs=(ETCD_37, ETCD_36)),
    "sanitizers": Stage("the cluster of the asan stage for five minutes, and the same and the unit tests with threads under ThreadSanitizer",
                        (r"[at]san/.*",), presets=("asan-ubsan", "tsan"), needs=(HISTORY_CHECKER,), jobs_per_core=1),
    "fuzz": Stage("every fuzz target: ten minutes for each program's client port, the parsers briefly", (r"fuzz/.*",),
                  presets=("fuzz",), packages=("fuzz",), targets=("fuzz-targets",), jobs_per_core=1),
    "systems": Stage("freshly installed Debian 12 and 13, a current compiler and libraries, and arm64 under qemu-user",
                     (r"packages/(quickstart-.*|current_libraries|arm64)",), packages=("chroot", "arm64")),
    "packages": Stage("the archive, the image, packages, source installs, Kubernetes, and the manual's procedures in Debian guests",
                      (r"packages/(?!manuals$).*", r"guest/.*", r"examples/zero-downtime"), packages=("chroot", "image"), needs=(ETCD_37,)),
}
# What single tests need besides. It is fetched only if they run.
EXTRAS = {
    r"e2e/backup_s3": Stage("S3 servers", needs=S3_SERVERS),
    r"ui/.*": Stage("Chromium", packages=("browser",)),
    r"guest/.*|examples/zero-downtime": Stage("qemu and the latest release", packages=("guest",), needs=(LATEST_RELEASE,)),
}
MAX_SHARED_JOBS_PER_CORE = 2  # beside the tests of another stage, which wait less
CI_STAGES = ("default", "lint", "integration", "asan")
# The longest tests of each stage start first, so that no stage ends with one of them alone. CTest knows durations only from an
# earlier run in the same directory.
LONG = (r"lint/(tidy|clang)|[at]san/cluster|conformance/(cluster-.*grpc|cluster-mirror-rest|auth-matrix)|cluster/snapshot|"
        r"e2e/(mirror_auth|broken_responses|auth_changes.*|impaired_members)|examples/(takeover|zero-downtime|three-hosts)|"
        r"e2e/grpc_proxy_faults|dashboards/overview(-mbedtls)?|clients/comparison-brief|"
        r"cluster/(released|founder|remedies)|e2e/((lost|local)_services|mirror_proofs|borrowed_mirrors|(backup_)?restore|watch_get|"
        r"wrong_cluster|upgrade|tutorial)|ctl/long_running")

# Scripts with cases that are marked @needs_go (lib/go_cases.py). Those run as NAME-go in the integration stage.
WITH_GO_CASES = (r"e2e/(auth_callers|auth_streams|certificate_(users|waits)|impaired_members|in_place|local_services|mirror_auth|"
                 r"mirror_proofs|borrowed_mirrors|option_logs|restore|changes|export|quickstart|wrong_cluster)|"
                 r"cluster/(graceful_stop|integrity|replaced)")
# Other scripts may start any of the programs without naming it on their command line.
PROGRAMS = {"gatehouse-member", "gatehouse-proxy", "gatehousectl"}
WITHOUT_PROGRAMS = (r"lint/.*|runner/.*|pages|messages|thresholds|compatibility/(differences|recording)|conformance/transcript|"
                    r"bench/(paired|side_by_side)|packages/(quickstart-.*|current_libraries)")
WITH_BOTH_TLS_ENGINES = r"e2e/(cert_command|certificate_reload|certificate_table|setup)"
WITH_ALL_INSTALLED_PROGRAMS = r"packages/(deb|release|source_install)|guest/.*|e2e/lifecycle|examples/cpp"


def stage_of(test: Test, preset: str) -> str | None:
    """Returns None for a test that this preset registers but that only runs in another one."""
    for name, stage in STAGES.items():
        if preset in stage.presets and any(re.fullmatch(pattern, test.name) for pattern in stage.patterns):
            return name
    if preset == "asan-ubsan":
        return "asan" if test.is_gtest and test.suite in ("common", "etcd", "member", "proxy", "fuzz") else None
    return "default" if preset == "release" else None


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
    if not re.fullmatch(WITH_GO_CASES, test.name):
        return [test]
    return [test.with_environment(GATEHOUSE_GO_CASES="none"), test.renamed("-go").with_environment(GATEHOUSE_GO_CASES="only")]


def runs_programs(test: Test) -> bool:
    return bool(test.scripts()) and not re.fullmatch(WITHOUT_PROGRAMS, test.name)


def targets_of(test: Test, outputs: dict[str, str]) -> set[str]:
    """The Ninja targets that a test needs. `outputs` maps the build's files to their rules."""
    if test.is_gtest:
        return {test.name}
    if test.name in ("lint/tidy", "lint/clang"):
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
