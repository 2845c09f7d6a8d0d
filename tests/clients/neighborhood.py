"""A cluster with one heavy client, the neighbor, and some light ones, the bystanders. All flags that matter are the defaults.

Each bystander is a Go client with a watch, a lease and a lock. The first also makes ten small calls a second: it writes a key,
reads it, and lists a directory in turn. The neighbor (neighbor_cases.py) runs in another process, and abandons its calls when its time is up.
"""

import contextlib
import dataclasses
import pathlib
import re
import time
from collections.abc import Callable, Sequence

from tests.clients.drivers import Driver
from tests.clients.link import Link
from tests.clients.neighbor_cases import LINKS, Case
from tests.clients.remote_cluster import PASSWORD, RemoteCluster, jwt_flag
from tests.lib import cluster

BYSTANDER_DEADLINE_S = 3
QUEUE_MS = 20  # of a limited link
FIRST_BURST_S, FLEETS_FIRST_BURST_S = 2, 5  # as in go/driver
RETRIES = 2
DEFAULT_BCRYPT_COST = 10
PROXIES = {"other": 1, "twenty": 20}


@dataclasses.dataclass
class NeighborReport:
    """Of the calls that ended during the load."""

    seconds: float
    successes: int
    later_successes: int  # after the first burst
    median_s: float
    errors: dict[str, int]
    wrong: list[str]

    @property
    def rate(self) -> float:
        return self.successes / self.seconds

    @property
    def later_rate(self) -> float:
        return self.later_successes / (self.seconds - FIRST_BURST_S)


@dataclasses.dataclass
class BystanderReport:
    lost: int  # bystanders without their lease or lock
    calls: int
    failures: list[str]
    early_failures: int  # of calls that began within FLEETS_FIRST_BURST_S
    wrong: list[str]
    median_read_s: float
    first_slowest_s: float  # during the first burst. A failed call counts with the time that it took
    p99_s: float  # after it


@dataclasses.dataclass
class Probe:
    began_s: float
    passed: bool


@dataclasses.dataclass
class Outcome:
    neighbor: NeighborReport
    bystanders: BystanderReport
    recovery_s: float | None  # until the neighbor could write and read again; None if it could not in the time allowed
    health: list[Probe]  # of /health at the bystanders' proxy, or at a member, during the load
    member_memory: int  # the highest peak among the members

    def __str__(self) -> str:
        recovery = "no recovery" if self.recovery_s is None else f"recovery in {self.recovery_s:.2f} s"
        return (f"neighbor {self.neighbor.rate:.0f} calls/s and {sum(self.neighbor.errors.values())} errors, "
                f"bystander's slowest call {self.bystanders.first_slowest_s:.3f} s at first, then p99 {self.bystanders.p99_s:.3f} s, "
                f"{recovery}, {self.member_memory // 10**6} MB in a member")


class HostProxy(cluster.Proxy):
    """It also listens on a Unix socket."""

    @property
    def unix_endpoint(self) -> str:
        return f"unix://{self.directory.absolute()}/socket"

    def spawn(self) -> None:
        self.argv = [f"{word},{self.unix_endpoint}" if word.startswith("--listen-addr=") else word for word in self.argv]
        super().spawn()


class Neighbor:
    def __init__(self, driver: Driver, case: Case, flood: dict[str, object]) -> None:
        self._driver, self.case = driver, case
        driver.call("", "neighbor-connect", flood=flood).result()

    def start(self) -> None:
        self._driver.call("", "neighbor-start").result()

    def stop(self) -> NeighborReport:
        return NeighborReport(**self._driver.call("", "neighbor-stop").result())

    def count(self) -> tuple[int, int]:
        """Its successes and errors so far."""
        successes, errors = self._driver.call("", "neighbor-count").result()
        return successes, errors

    def work(self) -> NeighborReport:
        """Makes as many calls as its load has in flight, at once or at its rate, and waits for them."""
        return NeighborReport(**self._driver.call("", "neighbor-work").result(120))

    def await_recovery(self, limit_s: int) -> float | None:
        return self._driver.call("", "neighbor-recover", limit=limit_s).result(limit_s + 30)

    def call_once(self) -> None:
        """Makes one call of its load, without a deadline. Raises drivers.CallError."""
        self._driver.call("", "neighbor-call").result()


class Bystanders:
    """They hold their locks from the start, and make small calls between start() and stop()."""

    def __init__(self, driver: Driver, settings: dict[str, object]) -> None:
        self._driver = driver
        driver.call("", "bystanders-join", bystanders=settings).result(120)

    def start(self) -> None:
        self._driver.call("", "bystanders-start").result()

    def stop(self) -> None:
        self._driver.call("", "bystanders-stop").result()

    def report(self) -> BystanderReport:
        return BystanderReport(**self._driver.call("", "bystanders-report").result())


class Neighborhood:
    """`member` is the program for cases with our members. With case.route "direct", the hosts have no proxies."""

    def __init__(self, case: Case, member: str, proxy: str | None, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.case, self._program, self._directory, self._stack = case, proxy, directory, stack
        self.proxies: list[HostProxy] = []  # the bystanders' is the first
        load = case.sized_load()
        flags = [f"--bcrypt-cost={DEFAULT_BCRYPT_COST}"]
        if case.members != cluster.OURS:
            flags.append("--log-level=error")  # etcd logs every slow request, which makes it slower still
        if case.users == "jwt":
            flags.append(jwt_flag(directory))
        self.remote = RemoteCluster(member if case.members == cluster.OURS else case.members, directory, stack, flags,
                                    QUEUE_MS if load.peer_megabits else 0, linked_peers=bool(load.peer_megabits))
        if case.has_users:
            self.remote.enable_users("neighbor")
        leader = self.remote.leader()
        self.members = [leader] if case.endpoints == "leader" else list(self.remote.members)
        self._revision = 0
        if load.keys:
            flood = {"kind": load.kind, "endpoints": [leader.endpoint], "keys": load.keys, "valueBytes": load.value_bytes,
                     **self._login("neighbor")}
            self._revision = self.remote.driver("fill").call("", "neighbor-fill", flood=flood).result()
        self.remote.peer_link.shape(0, load.peer_megabits)
        self.endpoints = self._hosts("bystanders", 1)

    def _login(self, user: str) -> dict[str, str]:
        return {"user": user, "password": PASSWORD} if self.case.has_users else {}

    def _hosts(self, name: str, count: int) -> list[str]:
        """Adds hosts behind one link, and returns the endpoints of their clients."""
        endpoints = [member.endpoint for member in self.members]
        round_trip_ms, megabits = LINKS[self.case.link]
        if round_trip_ms or megabits:
            link = Link(self.remote.driver(f"{name}-link"), endpoints, QUEUE_MS if megabits else 0)
            link.shape(round_trip_ms, megabits)
            endpoints = list(link.entrances.values())
        if self.case.route == "direct":
            return endpoints
        proxies = [HostProxy(endpoints, self._program, self._directory / f"{name}-{number}") for number in range(count)]
        for proxy in proxies:
            self._stack.callback(proxy.kill)
            self.proxies.append(proxy.start())
        for proxy in proxies:
            cluster.wait_for(lambda each=proxy: healthy(each.endpoint), "a proxy to reach the members")
        return [proxy.endpoint for proxy in proxies]

    def _for_clients(self, endpoints: Sequence[str]) -> Sequence[str]:
        if self.case.protocol != "unix" or self.case.route == "direct":
            return endpoints
        return [proxy.unix_endpoint for proxy in self.proxies if proxy.endpoint in endpoints]

    def bystanders(self) -> Bystanders:
        return Bystanders(self.remote.driver("bystanders"), {
            "endpoints": self._for_clients(self.endpoints), "clients": self.case.bystanders, "ttl": self.case.ttl_s,
            "deadlineMs": 1000 * BYSTANDER_DEADLINE_S, **self._login("app")})

    def neighbor(self, endpoints: Sequence[str] = (), case: Case | None = None) -> Neighbor:
        """By default, that of the neighborhood's case, in its place."""
        case = case or self.case
        load = case.sized_load()
        endpoints = endpoints or (self.endpoints if case.place == "same" else self._hosts("neighbor", PROXIES[case.place]))
        return Neighbor(self.remote.driver("neighbor"), case, {
            "kind": load.kind, "endpoints": self._for_clients(endpoints), "rest": case.protocol == "rest",
            "inFlight": load.in_flight, "rate": load.rate, "connections": load.connections, "directories": load.directories,
            "deadlineMs": case.deadline_ms, "retries": RETRIES if case.deadline_ms else 0, "valueBytes": load.value_bytes,
            "results": load.limit or load.keys, "revision": self._revision, **self._login("neighbor")})

    def count(self, series: str) -> float:
        """The sum of the members' samples whose name and labels begin with this regular expression."""
        total = 0.0
        for member in self.remote.members:
            page = cluster.http_get(member.health_port, "/metrics", timeout_s=60)
            assert page, f"{member.name} does not serve its metrics"
            total += sum(map(float, re.findall(rf"(?m)^{series}\S* (\S+)$", page[1].decode())))
        return total

    def flood(self, neighbor: Neighbor, recovery_limit_s: int) -> Outcome:
        bystanders = self.bystanders()
        bystanders.start()
        neighbor.start()
        health = poll(lambda left_s: healthy(self.endpoints[0], left_s), neighbor.case.seconds)
        report = neighbor.stop()
        bystanders.stop()
        recovery_s = neighbor.await_recovery(recovery_limit_s)
        for process in (*self.proxies, *self.remote.members):
            process.check_alive()
        memory = max(cluster.memory(member, "VmHWM") for member in self.remote.members)
        return Outcome(report, bystanders.report(), recovery_s, health, memory)


def healthy(endpoint: str, timeout_s: float = BYSTANDER_DEADLINE_S) -> bool:
    answer = cluster.http_get(endpoint.rpartition(":")[2], "/health", min(timeout_s, BYSTANDER_DEADLINE_S))
    return answer is not None and answer[0] == 200


def poll(probe: Callable[[float], bool], seconds: float) -> list[Probe]:
    """Calls probe(seconds left) four times a second. A probe that the end cuts short does not count."""
    end, results = time.monotonic() + seconds, []
    while (left_s := end - time.monotonic()) > 0:
        result = Probe(seconds - left_s, probe(left_s))
        if (left_s := end - time.monotonic()) > 0:
            results.append(result)
            time.sleep(min(0.25, left_s))
    return results
