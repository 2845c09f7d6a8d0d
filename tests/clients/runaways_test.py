#!/usr/bin/env tests/python
"""With default flags, a writer that would fill the database is refused alone, and resumes after a compaction.

In each case, a runaway writes through proxies until it is refused. A light writer puts a key and takes a lease four times a second at
the first proxy. None of its calls may fail, no alarm may be raised, and the runaway must get all of the quota but the reserve.
A healthy load, which is compacted at 90 %, must never be refused.
"""

import argparse
import contextlib
import dataclasses
import pathlib
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.clients import support
from tests.clients.drivers import CallError, Driver
from tests.clients.neighbor_cases import Case as NeighborCase
from tests.clients.neighborhood import Neighbor, healthy
from tests.clients.remote_cluster import PASSWORD, add_users
from tests.lib import cluster
from tests.lib.etcd_rest import Rest, b64, post

MIB = 1 << 20
FILL_LIMIT_S = 240
RESUME_LIMIT_S = 15  # the target of 3 s is for an idle machine; the time is printed
NO_SPACE = "mvcc: database space exceeded"


@dataclasses.dataclass(frozen=True)
class Case:
    load: dict[str, object]  # fields of the Go driver's flood
    members: str = cluster.ETCD_37
    size: int = 1
    quota_mib: int = 512
    proxies: int = 1
    users: bool = False
    compactions: int = 1
    then: dict[str, object] | None = None  # the load after the compaction
    healthy: bool = False


LARGE: dict[str, object] = {"kind": "put", "inFlight": 4, "valueBytes": 200_000, "writtenKeys": 1}
MIXED = LARGE | {"inFlight": 20, "valueBytes": 500_000, "minValueBytes": 500, "writtenKeys": 100}
SCATTERED = LARGE | {"inFlight": 40, "valueBytes": 20_000, "directories": 3000}
CASES = {
    "single-writer": Case(LARGE | {"inFlight": 1}, cluster.ETCD_34, quota_mib=64, compactions=2),
    "users": Case(LARGE, quota_mib=64, users=True, compactions=2),
    "our-members": Case(LARGE | {"inFlight": 64}, cluster.OURS, size=3, quota_mib=64, users=True),
    "one-key": Case(LARGE, compactions=3),
    "never-compacted": Case(LARGE | {"inFlight": 200}, cluster.ETCD_34, compactions=0),
    "small-values": Case(LARGE | {"inFlight": 200, "valueBytes": 1000, "writtenKeys": 1000}, quota_mib=64),
    "transactions": Case(LARGE | {"kind": "txn-put"}, cluster.OURS),
    "twenty-proxies": Case(MIXED, proxies=20, compactions=2),
    "twenty-proxies-ours": Case(MIXED, cluster.OURS, proxies=20, compactions=3),
    "subdirectories": Case(SCATTERED | {"parent": "/jobs"}, cluster.ETCD_34, proxies=20),
    "top-directories": Case(SCATTERED),
    "fragmented": Case(LARGE | {"kind": "txn-put", "inFlight": 40, "valueBytes": 20_000}, then=LARGE | {"valueBytes": 500_000}),
    "healthy": Case(LARGE | {"inFlight": 0, "rate": 150}, compactions=2, healthy=True),
    "healthy-mixed": Case(MIXED | {"inFlight": 0, "rate": 400}, cluster.ETCD_34, proxies=3, compactions=2, healthy=True),
}


class Site:
    """A cluster, its proxies and the clients."""

    def __init__(self, case: Case, options: argparse.Namespace, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.case, self.quota = case, case.quota_mib * MIB
        self._directory, self._stack = directory, stack
        flags = [f"--quota-backend-bytes={self.quota}", "--log-level=error", "--bcrypt-cost=4"]
        kind = options.member if case.members == cluster.OURS else case.members
        self.members = cluster.EtcdCluster(case.size, directory, flags, kind=kind)
        stack.callback(self.members.stop)
        self.members.start()
        if case.users:
            add_users(self.members[0], "neighbor")
        self.proxies = [cluster.Proxy(self.members.endpoints, options.proxy, directory / f"proxy-{n}") for n in range(case.proxies)]
        for proxy in self.proxies:
            stack.callback(proxy.kill)
            proxy.start()
        for proxy in self.proxies:
            cluster.wait_for(lambda each=proxy: healthy(each.endpoint), "a proxy to reach the members")
        self._root = self._connect(self.members[0], "root")

    def _connect(self, server: object, user: str) -> Rest:
        token = post(server, "/v3/auth/authenticate", {"name": user, "password": PASSWORD})["token"] if self.case.users else None
        return self._stack.enter_context(contextlib.closing(Rest(server, token)))

    def status(self) -> Any:
        return self._root("/v3/maintenance/status", {})

    def share(self, field: str) -> float:
        return int(self.status()[field]) / self.quota

    def check_no_alarm(self) -> None:
        status = self.status()
        assert not status.get("errors"), f"{status['errors']} at {self.share('dbSize'):.1%} of the quota"

    def compact(self) -> None:
        self._root("/v3/kv/compaction", {"revision": self.status()["header"]["revision"], "physical": True})

    def writer(self, load: dict[str, object]) -> Neighbor:
        login = {"user": "neighbor", "password": PASSWORD} if self.case.users else {}
        driver = self._stack.enter_context(Driver("go", self._directory / "writer"))
        return Neighbor(driver, NeighborCase("puts"), {"endpoints": [proxy.endpoint for proxy in self.proxies], **load, **login})

    @contextlib.contextmanager
    def light_writer(self) -> Iterator[None]:
        """Raises AssertionError at the end if one of its calls has failed."""
        rest, done = self._connect(self.proxies[0], "app"), threading.Event()

        def write() -> None:
            while not done.wait(0.25):
                lease = rest("/v3/lease/grant", {"TTL": 5})["ID"]
                rest("/v3/kv/put", {"key": b64("/team/state"), "value": b64("working"), "lease": lease})
        with ThreadPoolExecutor(1) as threads:
            writing = threads.submit(write)
            try:
                yield
            finally:
                done.set()
        writing.result()


def await_refusal(writer: Neighbor) -> int:
    """Waits until it has had only errors for a second and a half, and returns its successes."""
    def refused() -> tuple[int] | None:
        before = writer.count()
        time.sleep(1.5)
        after = writer.count()
        return (after[0],) if after[0] == before[0] and after[1] > before[1] else None
    successes: int = cluster.wait_for(refused, "the runaway to be refused", FILL_LIMIT_S)[0]
    return successes


def run_away(site: Site) -> str:
    case, writer = site.case, site.writer(site.case.load)
    writer.start()
    successes, resumed_s = await_refusal(writer), []
    used = site.share("dbSize")
    site.check_no_alarm()
    assert used >= 1 - max(0.05, 16 / case.quota_mib), f"the runaway was refused at {used:.1%} of the quota"
    for _ in range(case.compactions):
        if case.then:
            writer.stop()
            successes, writer = 0, site.writer(case.then)
            writer.start()
        site.compact()
        began = time.monotonic()
        cluster.wait_for(lambda each=writer, before=successes: each.count()[0] > before, "the runaway to resume", RESUME_LIMIT_S)
        resumed_s.append(time.monotonic() - began)
        successes = await_refusal(writer)
    errors = writer.stop().errors
    assert all(NO_SPACE in error for error in errors), errors
    return f"refused at {used:.1%}" + (f", resumed within {max(resumed_s):.1f} s" if resumed_s else "")


def stay_healthy(site: Site) -> str:
    writer = site.writer(site.case.load)
    writer.start()
    for _ in range(site.case.compactions):
        cluster.wait_for(lambda: site.share("dbSizeInUse") >= 0.89 or writer.count()[1], "the load to peak", FILL_LIMIT_S)
        site.compact()
        cluster.wait_for(lambda: site.share("dbSizeInUse") < 0.5, "the compaction to free pages")
    errors = writer.stop().errors
    assert not errors, errors
    return "never refused"


def run_case(name: str, options: argparse.Namespace, directory: pathlib.Path) -> str | None:
    """Prints the verdict, and returns a line for a failure."""
    began = time.monotonic()
    try:
        with contextlib.ExitStack() as stack:
            site = Site(CASES[name], options, directory, stack)
            with site.light_writer():
                outcome = stay_healthy(site) if site.case.healthy else run_away(site)
            site.check_no_alarm()
            print(f"ok: {name}, {time.monotonic() - began:.0f} s, {outcome}, file at {site.share('dbSize'):.1%}", flush=True)
    except (AssertionError, OSError, CallError, cluster.StartError) as error:
        print(f"FAILED: {name}\n    {support.describe(error)}", flush=True)
        return f"{directory.name}: tests/clients/runaways_test.py {name}"
    finally:
        for data in list(directory.glob("**/*.etcd")):
            shutil.rmtree(data)
    return None


def run_cases(options: argparse.Namespace, directory: pathlib.Path, _: contextlib.ExitStack) -> list[str]:
    return [failure for name in options.cases or CASES if (failure := run_case(name, options, directory / name))]


if __name__ == "__main__":
    parser = support.argument_parser(__doc__, languages=())
    parser.add_argument("cases", nargs="*", choices=list(CASES), metavar="CASE", help=f"run only these: {', '.join(CASES)}")
    support.main(run_cases, parser.parse_args())
