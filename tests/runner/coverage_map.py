"""Which tests of whole programs cover which directory, for `tests/run --changed`.

A file gets the row of its nearest directory. A row has the tests that are most likely to notice a mistake there, as shell
patterns; CI runs the rest. Unit tests and linters need no entry, because selection.py derives them from the sources.
selection_test.py fails if a source directory has no row, a pattern matches nothing, or a test of CI is in no row.
"""

SMOKE = "e2e/tutorial e2e/metrics cluster/failover conformance/member-grpc-etcd-3.7 sim/replay"
REQUEST_PATH = "clients/*-brief sim/seeds"
MEMORY = "e2e/client_memory e2e/heavy_requests e2e/large_responses"
FLAGS = "compatibility/flags e2e/references e2e/in_place e2e/mistakes e2e/option_logs e2e/secrets packages/manuals"
ROUTES = "compatibility/routes e2e/route_tables e2e/strangers e2e/debug_pages"
HTTP = f"{REQUEST_PATH} e2e/bad_input e2e/port_limits e2e/strangers e2e/goaway e2e/broken_responses test_port_corpus"
REST = "conformance/rest-1 conformance/member-rest-* e2e/rest_* e2e/watch_get e2e/watch_resume"
STORE = "conformance/member-grpc-* conformance/member-random-* conformance/odd-values sim/seeds"
FILES = "crash/files crash/kill-short cluster/released cluster/salvage conformance/old-data sim/raft-seeds"
CLUSTER = "sim/*seeds sim/*replay cluster/failover cluster/mixed cluster/snapshot crash/cluster-five"
SERVICES = "e2e/local_services e2e/lost_services e2e/service_checks e2e/service_names e2e/remote_drain e2e/fleet e2e/host_trouble e2e/host_address"
TOOL = "ctl/differential-member e2e/arguments e2e/mistakes e2e/tutorial"
BUILD = f"{SMOKE} hardening version readme runner/tools"

ROWS = {
    ".": "pages version",
    ".ci": "runner/tools",
    "CMakeLists.txt": BUILD,
    "CMakePresets.json": BUILD,
    "cmake": BUILD,
    "dashboards": "dashboards/* thresholds",
    "docs": "pages messages version e2e/references",
    "examples": "readme version e2e/tutorial e2e/quickstart",
    "packaging": "e2e/setup* e2e/references e2e/confined e2e/socket_activation packages/manuals hardening version",
    "proto": f"{STORE} {REST} compatibility/routes cluster/released",

    "common": SMOKE,
    "common/base": f"{SMOKE} {MEMORY} e2e/machine_sizes e2e/fragmented_heap e2e/confined version",
    "common/codec": f"{SMOKE} cluster/encodings cluster/released e2e/rest_web e2e/snapshot_files",
    "common/config": f"{FLAGS} e2e/local_services",
    "common/debug": "e2e/debug_pages",
    "common/env": f"{SMOKE} {FILES} e2e/machine_sizes e2e/threads e2e/signals e2e/confined",
    "common/http": HTTP,
    "common/httpio": f"{HTTP} e2e/tls e2e/client_memory cluster/overload",
    "common/log": "e2e/log_reopen e2e/option_logs e2e/audit conformance/slow-log cluster/overload",
    "common/loop": f"{SMOKE} e2e/signals e2e/threads network/brief",
    "common/metrics": "e2e/metrics e2e/references compatibility/metrics conformance/member-metrics dashboards/prometheus",
    "common/net": f"{REQUEST_PATH} e2e/tls e2e/wildcards e2e/socket_activation e2e/gateway network/brief",
    "common/otlp": "e2e/secrets",
    "common/rpc": f"{HTTP} {MEMORY} e2e/grpc_proxy_faults e2e/slow_transfers e2e/upstreams conformance/member-grpc-etcd-3.7",
    "common/tls": "e2e/tls e2e/certificate_* e2e/renewal e2e/credentials",
    "common/trace": "e2e/debug_pages",
    "common/web": f"{ROUTES} e2e/rest_web",
    "common/websocket": "conformance/rest-1 e2e/watch_resume e2e/large_delete",

    "etcd": f"{STORE} {REQUEST_PATH} conformance/auth-matrix e2e/route_tables e2e/watch_contract e2e/large_delete",
    "etcd/access": f"{ROUTES} conformance/auth-matrix e2e/audit e2e/auth_callers e2e/rest_basic",
    "etcd/canonical": "cluster/encodings conformance/odd-values e2e/deep_requests",
    "etcd/client": "e2e/export e2e/local_services e2e/mirror_consistency conformance/v2-member sim/seeds",
    "etcd/concurrency": "clients/*-brief clients/go-member conformance/auth-matrix e2e/certificate_waits",
    "etcd/gateway": f"{REST} {REQUEST_PATH} {ROUTES} e2e/large_responses",
    "etcd/services": f"{SERVICES} e2e/dns",
    "etcd/transcode": f"{REST} e2e/deep_requests e2e/large_delete",
    "etcd/ui": f"{ROUTES} thresholds",
    "etcd/usage": "e2e/usage",
    "etcd/v2keys": "conformance/v2-member ctl/import-v2 e2e/auth_changes e2e/revoked_watches",

    "member": f"{SMOKE} {FLAGS} sim/seeds e2e/signals e2e/threads e2e/machine_sizes cluster/graceful_stop compatibility/metrics",
    "member/admin": f"{ROUTES} e2e/doctor",
    "member/alarm": "conformance/member-quota-* cluster/integrity",
    "member/api": f"{STORE} {MEMORY} clients/*-member clients/*-brief conformance/member-etcdctl-* conformance/auth-matrix",
    "member/apply": f"{STORE} cluster/encodings cluster/mixed conformance/member-quota-* conformance/slow-log",
    "member/auth": "conformance/auth-matrix e2e/auth_* e2e/login_storm e2e/credentials",
    "member/autopilot": "cluster/autopilot_* e2e/autopilot_commands sim/seeds",
    "member/backend": f"{FILES} cluster/integrity cluster/snapshot e2e/greedy_readers",
    "member/backup": "e2e/backup* e2e/s3_client e2e/rollback_source cluster/released sim/seeds",
    "member/bootstrap": f"{FILES} cluster/founder cluster/replaced cluster/recovery cluster/remedies sim/seeds",
    "member/history": "cluster/history* cluster/founder cluster/remedies sim/seeds",
    "member/integrity": "cluster/integrity cluster/salvage sim/seeds",
    "member/lease": f"{STORE} clients/*-brief",
    "member/membership": "cluster/membership cluster/mixed cluster/replaced sim/*seeds",
    "member/mvcc": f"{STORE} cluster/released e2e/greedy_readers e2e/large_delete",
    "member/options": FLAGS,
    "member/peers": "e2e/peers cluster/membership cluster/mixed cluster/integrity network/brief sim/seeds",
    "member/raft": CLUSTER,
    "member/replica": f"{CLUSTER} {FILES} cluster/deleted_files cluster/graceful_stop",
    "member/schema": f"{FILES} cluster/mixed",
    "member/snap": f"{FILES} cluster/snapshot",
    "member/transport": f"{CLUSTER} e2e/peers e2e/renewal network/brief",
    "member/usage": "e2e/usage",
    "member/wal": f"{FILES} cluster/deleted_files",
    "member/watch": f"{STORE} e2e/watch_* e2e/idle_watchers e2e/large_delete",

    "proxy": f"{REQUEST_PATH} {ROUTES} e2e/first_minute e2e/routes e2e/tls e2e/signals e2e/lifecycle e2e/upgrade e2e/metrics compatibility/metrics",
    "proxy/admin": f"{ROUTES} e2e/metrics e2e/causes",
    "proxy/host": f"{SERVICES} e2e/discovery_guide e2e/upgrade sim/seeds",
    "proxy/host/templates": "e2e/template* e2e/discovery_consumers sim/seeds",
    "proxy/discovery": "e2e/in_place e2e/wrong_cluster",
    "proxy/host/dns": "e2e/dns* e2e/discovery_consumers sim/seeds",
    "proxy/host/catalog": "test_proxy_agent test_proxy_templates e2e/host_trouble e2e/templates sim/seeds",
    "proxy/identity": "e2e/certificate_users e2e/certificate_waits e2e/auth_callers e2e/credentials",
    "proxy/key_space": f"{REQUEST_PATH} e2e/namespace e2e/routes e2e/deep_requests e2e/proxy_large_events conformance/namespace-*",
    "proxy/layer4": "e2e/gateway",
    "proxy/limits": f"{REQUEST_PATH} e2e/strangers e2e/routes",
    "proxy/locks": "clients/*-brief e2e/namespace e2e/certificate_waits",
    "proxy/mirror": f"{REQUEST_PATH} e2e/*mirror* e2e/restore e2e/watch_contract e2e/proxy_idle_watchers e2e/proxy_large_events "
                    "e2e/auth_changes_defaults e2e/slow_transfers conformance/mirror-*",
    "proxy/options": f"{FLAGS} e2e/routes",
    "proxy/registration": SERVICES,
    "proxy/services": f"{REQUEST_PATH} e2e/*mirror* e2e/proxy_* e2e/watch_contract e2e/auth_streams e2e/auth_changes* e2e/revoked_watches "
                      "e2e/upstreams e2e/login_storm conformance/cluster-mirror-*",
    "proxy/queue": f"{REQUEST_PATH} clients/neighbors-brief clients/comparison-brief",
    "proxy/upgrade": "e2e/upgrade e2e/socket_activation e2e/proxy_idle_watchers",
    "proxy/upstream": f"{REQUEST_PATH} e2e/balancing e2e/grpc_proxy_faults e2e/impaired_members e2e/wrong_cluster "
                      "e2e/goaway e2e/broken_responses e2e/upstreams e2e/as_direct e2e/killed_members e2e/frozen_members e2e/rolling "
                      "e2e/deadlines e2e/causes cluster/history_proxy",
    "proxy/usage": "e2e/usage e2e/local_clients",

    "ctl": TOOL,
    "ctl/cert": "e2e/cert_command e2e/setup",
    "ctl/cli": f"{TOOL} ctl/shells compatibility/flags e2e/references",
    "ctl/client": f"{TOOL} ctl/endpoints ctl/long_running e2e/credentials e2e/causes",
    "ctl/commands": f"{TOOL} ctl/check_disk ctl/long_running e2e/auth_init e2e/autopilot_commands e2e/lost_services e2e/usage "
                    "e2e/snapshot_files e2e/references compatibility/flags",
    "ctl/doctor": "e2e/doctor* e2e/causes cluster/recovery thresholds",
    "ctl/offline": f"{TOOL} ctl/import-v2 e2e/backup_restore e2e/backup_doubt e2e/snapshot_files cluster/salvage",
    "ctl/transfer": "e2e/export e2e/changes e2e/rollback* e2e/accidents e2e/slow_transfers",

    "tests": "",  # selection.py follows imports and includes
    "tests/bench": "bench/*",
    "tests/compatibility": "compatibility/*",
    "tests/conformance": "conformance/transcript",
    "tests/lib/dependencies.sh": "runner/tools",
    "CHANGELOG.md": "compatibility/differences",
    "tests/lib/latest_release": "compatibility/*",
    "tests/lint": "lint/pass_cache",
    "tests/oracle": "conformance/member-grpc-* cluster/mixed",
    "tests/sim": "sim/* test_port_corpus",
}
