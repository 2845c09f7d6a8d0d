#!/usr/bin/env tests/python
"""A hundred Go clients of one user keep their leases and locks while their proxy is restarted, or upgraded in place.

Each logs in again for its watch and for its renewals, which would take etcd longer than a lease lasts if they could not share calls.
"""

import argparse
import contextlib
import pathlib
import time

from tests.clients import support
from tests.clients.neighbor_cases import Case
from tests.clients.neighborhood import Neighborhood
from tests.lib import cluster

CASE = Case("logins", endpoints="leader", bystanders=100, ttl_s=10)
LOGINS = r'grpc_server_started_total\{grpc_method="Authenticate"'
WAYS = ("restart", "upgrade")


def upgrade(proxy: cluster.Proxy, stack: contextlib.ExitStack) -> None:
    """Returns when the old process has exited."""
    code, out, err = cluster.command(*proxy.command, "upgrade", proxy.process.pid)
    assert code == 0, err
    stack.enter_context(support.killing(int(out.split()[1])))
    proxy.process.wait(30)


def replace_proxy(neighborhood: Neighborhood, way: str) -> tuple[int, float]:
    """Returns the leases that were lost, and the logins at the members."""
    bystanders, proxy = neighborhood.bystanders(), neighborhood.proxies[0]
    before = neighborhood.count(LOGINS)
    with contextlib.ExitStack() as stack:
        if way == "upgrade":
            upgrade(proxy, stack)
        else:
            proxy.stop()
            proxy.start()
        time.sleep(neighborhood.case.ttl_s)  # a lease that is not renewed has expired by then
        logins = neighborhood.count(LOGINS) - before
        return bystanders.report().lost, logins


def run(options: argparse.Namespace, directory: pathlib.Path, _: contextlib.ExitStack) -> list[str]:
    failures = []
    for way in options.ways:
        with contextlib.ExitStack() as stack:
            lost, logins = replace_proxy(Neighborhood(CASE, options.member, options.proxy, directory / way, stack), way)
        print(outcome := f"{way}: {lost} of {CASE.bystanders} leases lost, {logins:.0f} logins at etcd", flush=True)
        if lost or logins >= CASE.bystanders:
            failures.append(outcome)
    return failures


if __name__ == "__main__":
    parser = support.argument_parser(__doc__, languages=())
    support.add_selection(parser, "--ways", WAYS)
    support.main(run, parser.parse_args())
