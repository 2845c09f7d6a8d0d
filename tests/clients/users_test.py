#!/usr/bin/env tests/python
"""Each client library watches with a login, directly and through a default proxy that has no user of its own.

Tokens expire, a user is deleted and the member restarts. Through the proxy, a watch must get exactly the events that it is due, and
may fail only if it also fails directly. The Go client's watches are shared, and it can add one after its token has expired.
"""

import argparse
import contextlib
import pathlib
import time
from concurrent.futures import ThreadPoolExecutor

from tests.clients import support
from tests.clients.drivers import Call, Driver
from tests.e2e.auth_support import PASSWORD, Users
from tests.e2e.support import metrics, total
from tests.e2e.usage_support import tool
from tests.lib import cluster
from tests.lib.cluster import wait_for

TOKEN_TTL_S = 3
SHARED = "go"


class Site:
    def __init__(self, kind: str, proxy: str, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        members = cluster.EtcdCluster(1, directory, ["--bcrypt-cost=4", f"--auth-token-ttl={TOKEN_TTL_S}"], kind=kind)
        self.users = Users(stack.enter_context(members))
        self.users.switch(True)
        self.proxy = stack.enter_context(cluster.Proxy(members.endpoints, proxy, directory / "proxy"))
        self.endpoints = {"direct": members.endpoint, "proxy": self.proxy.endpoint}
        self.revisions: list[int] = []

    def watch(self, driver: Driver, path: str, user: str, prefix: str = "/app/") -> Call:
        call = driver.call(f"{user}:{PASSWORD}@{self.endpoints[path]}", "watch", prefix=prefix)
        call.continues_until(lambda: call.started, f"a watch of {driver.language} as {user}, {path}")
        return call

    def write(self, watches: list[Call]) -> None:
        """Returns when each watch has the event, or has failed."""
        self.revisions.append(self.users.put("/app/k", "v"))
        wait_for(lambda: all(each.done.is_set() or revisions_of(each)[-1:] == self.revisions[-1:] for each in watches), "the event", 60)

    def metric(self, name: str, **labels: str) -> float:
        return total(metrics(self.proxy.port), f"gatehouse_proxy_{name}", **labels)


def revisions_of(watch: Call) -> list[int]:
    return [entry[1] for entry, _ in watch.events]


def check_new_logins(site: Site, driver: Driver) -> None:
    """A new watch with an expired token must neither end an idle one as compacted, nor repeat an earlier event to it."""
    site.users.put("/early/k", "v")
    idle = [site.watch(driver, "proxy", "app", "/early/")]
    time.sleep(TOKEN_TTL_S + 2)
    idle.append(site.watch(driver, "proxy", "app", "/second/"))
    time.sleep(TOKEN_TTL_S + 2)
    revisions = [site.users.put("/elsewhere", "v") for _ in range(3)]
    site.users.as_root("kv/compaction", revision=revisions[-1], physical=True)
    site.watch(driver, "proxy", "app", "/third/")
    for watch, key in zip(idle, ("/early/k", "/second/k"), strict=True):
        revision = site.users.put(key, "v")
        watch.continues_until(watch.events.copy, "the idle watcher's event")
        assert revisions_of(watch) == [revision], f"{key}: {revisions_of(watch)}"


def check(site: Site, drivers: list[Driver]) -> None:
    watches = {(driver.language, path, user): site.watch(driver, path, user)
               for driver in drivers for path in site.endpoints for user in ("app", "former")}
    sharing = [driver for driver in drivers if driver.language == SHARED]
    wait_for(lambda: site.metric("watchers", source="mirror") == 2 * len(sharing), "the Go client's watchers, and no others, to be shared")
    site.write(list(watches.values()))
    if len(drivers) > len(sharing):
        report = tool(site.proxy.endpoint, "doctor")[1]
        assert "does not share the watches" in report, report

    for driver in sharing:
        check_new_logins(site, driver)
    if not sharing:
        time.sleep(TOKEN_TTL_S + 2)
    site.write(list(watches.values()))
    assert not any(each.done.is_set() for each in watches.values()), "a watch did not outlive its token"

    site.users.as_root("auth/user/delete", name="former")
    remaining = [watch for (_, _, user), watch in watches.items() if user == "app"]
    site.write(remaining)
    site.users.restart()
    site.write(remaining)
    for (language, path, user), watch in watches.items():
        direct, got = watches[language, "direct", user], revisions_of(watch)
        assert got == site.revisions[:len(got)], f"{language}, {path}: {got} of {site.revisions}"
        if user == "former":
            assert len(got) <= len(revisions_of(direct)), f"{language} got events after its user was deleted"
        else:
            assert len(got) >= len(revisions_of(direct)), f"{language} fails only through the proxy"
            assert language != SHARED or got == site.revisions, f"{language} has not resumed"


def run(options: argparse.Namespace, directory: pathlib.Path, stack: contextlib.ExitStack) -> list[str]:
    drivers = [stack.enter_context(Driver(language, directory)) for language in options.clients]
    sites = {name: Site(kind, options.proxy, directory / name, stack) for name, kind in (("etcd", cluster.ETCD_37), ("ours", options.member))}
    with ThreadPoolExecutor() as threads:
        checks = {name: threads.submit(check, site, drivers) for name, site in sites.items()}
    return [f"{name}: {support.describe(error)}" for name, done in checks.items() if (error := done.exception())]


if __name__ == "__main__":
    support.main(run, support.argument_parser(__doc__).parse_args())
