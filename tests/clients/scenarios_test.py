#!/usr/bin/env tests/python
"""Every scenario (scenarios.py), with every client (drivers.py), on every path (deployment.py), during each fault (faults.py).

All cases of a fault run at once, each on its own connection through a relay that stops the answer halfway.
"""

import concurrent.futures
import contextlib
import itertools
import time

from tests.clients import support
from tests.clients.dataset import Dataset
from tests.clients.deployment import MIRRORED, NAMESPACE, PATHS, Deployment, leader_among, namespace_of
from tests.clients.drivers import Driver
from tests.clients.faults import FAULTS
from tests.clients.scenarios import SCENARIOS
from tests.lib import cluster
from tests.lib.etcd_grpc import Client

# All answers must be in flight at once. endurance_test.py covers the default budget.
MEMBER_FLAGS = [f"--response-memory-bytes={2 << 30}"]


def run_step(cases, step, failures):
    """Runs a step of the cases that have not failed, concurrently."""
    with concurrent.futures.ThreadPoolExecutor(max(1, len(cases))) as threads:
        steps = {case.name: threads.submit(getattr(case, step)) for case in cases if case.name not in failures}
    for name, done in steps.items():
        if error := done.exception():
            failures[name] = f"{name}, in {step}: {support.describe(error)}"


def run_cases(fault, cases):
    failures, deployment = {}, fault.deployment
    try:
        # The other watchers may lose what is in flight, so their resume points must not be compacted.
        if idle := [case for case in cases if case.after_compaction]:
            run_step(idle, "prepare", failures)
            deployment.compact()
        run_step([case for case in cases if not case.after_compaction], "prepare", failures)
        run_step(cases, "begin", failures)
        deployment.allow_failover()
        fault.inject()
        for case in cases:
            case.relay.release()
        if fault.moves_leader:
            cluster.wait_for(lambda: leader_among(deployment.others), "another leader")
        run_step(cases, "during_fault", failures)
        fault.recover()
        run_step(cases, "verify", failures)
        fault.check_servers()
    finally:
        run_step(cases, "close", {})
    return list(failures.values())


def run(options, directory, stack):
    drivers = [stack.enter_context(Driver(language, directory)) for language in options.clients]
    flags = MEMBER_FLAGS if cluster.kind_of(options.member) == cluster.OURS else []
    members = stack.enter_context(cluster.EtcdCluster(3, directory, flags, kind=options.member)).members
    with contextlib.closing(Client(members[0].endpoint)) as client:
        large = {namespace: Dataset(MIRRORED + "large/", 1000, 8000, options.seed, namespace).write(client)
                 for namespace in ("", NAMESPACE)}
    failures = []
    for name in options.faults:
        kind, began = FAULTS[name], time.monotonic()
        paths = [path for path in options.paths if path in kind.paths]
        with contextlib.ExitStack() as servers:
            fault = kind(Deployment(members, paths, options.proxy, kind.proxy_flags, directory, servers))
            cases = [SCENARIOS[scenario](f"{name}/{scenario}/{driver.language}/{path}", driver, path, fault,
                                         large[namespace_of(path)], options.seed)
                     for scenario, driver, path in itertools.product(options.scenarios, drivers, paths)
                     if kind.orderly or not SCENARIOS[scenario].after_compaction]
            failed = run_cases(fault, cases)
        print(f"{name}: {len(cases)} cases, {sum(case.interrupted for case in cases)} permitted errors, {len(failed)} failures, "
              f"{time.monotonic() - began:.0f} s", flush=True)
        failures += failed
    return failures


if __name__ == "__main__":
    parser = support.argument_parser(__doc__)
    support.add_selection(parser, "--faults", FAULTS)
    support.add_selection(parser, "--scenarios", SCENARIOS)
    support.add_selection(parser, "--paths", PATHS)
    support.main(run, parser.parse_args())
