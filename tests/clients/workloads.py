"""The workloads that compare routes to the members. The Go driver implements them in go/driver/workload_*.go.

A workload spreads its items (keys, leases, watches or locks) over its streams. A stream is one client with its own
connections. A pass handles every item once: all at the same time, or 200 at a time in lease, lock and election.
"""

import dataclasses
import typing

from tests.clients.drivers import Driver
from tests.clients.remote_cluster import PASSWORD, RemoteCluster, Route

# Of each call and event: several times what an outage costs a direct client, but less than 1,000 round trips of 100 ms.
DEADLINE_S = 30
HANG_S = 8 * DEADLINE_S


@dataclasses.dataclass(frozen=True)
class Workload:
    shapes: tuple[tuple[int, int], ...] = ((1, 1), (1000, 1), (1000, 50))  # (items, streams); none if only a fixed case uses it
    user: str = "app"
    keeps_leases: bool = False  # from the first pass on
    keeps_watches: bool = False  # one per item, which clientv3 creates and resumes at one per round trip
    member_flags: tuple[str, ...] = ()
    endless: bool = False  # it writes all the time, so the routes do unequal amounts of work
    flawless: bool = False  # the proxied client must see no problem, although a direct one does


WORKLOADS = {
    "get": Workload(),
    "serializable-get": Workload(),
    "concurrent-get": Workload(((100, 1), (100, 20))),
    "watched-get": Workload(),
    "huge-siblings": Workload(((3, 1),)),
    "busy-siblings": Workload(((3, 1),)),
    "list": Workload(),
    "range-stream": Workload(),
    "put-delete": Workload(),
    "txn": Workload(),
    "compact": Workload(((1, 1),), user="root"),
    "status": Workload(user="root"),
    "lease": Workload(user="root"),  # LeaseLeases may need more than app's permissions
    "keep-alive": Workload(keeps_leases=True),
    "keep-alive-pipeline": Workload(),
    "watch": Workload(keeps_watches=True),
    "watch-leader": Workload(keeps_watches=True),
    "watch-cancel": Workload(keeps_watches=True),
    "watch-pipeline": Workload(),
    "watch-replay": Workload(),
    "lock": Workload(),
    "election": Workload(),
    "rest": Workload(((1, 1), (1000, 200))),
    "rest-keep-alive": Workload(((1, 1), (1000, 200)), keeps_leases=True),
    "repeated-put": Workload(((12, 1), (24, 6)), endless=True),
    "rest-repeated-put": Workload(((12, 12),), endless=True),
    "mutex": Workload(((12, 1), (24, 6)), endless=True),
    "impatient-put": Workload((), endless=True, flawless=True),
    "watch-rewritten": Workload(()),
    "watch-quiet": Workload((), member_flags=("--watch-progress-notify-interval=1s",)),
    "watch-quiet-prefixes": Workload(()),
    "watch-large-values": Workload(()),
    "get-after-event": Workload(()),
}


@dataclasses.dataclass(frozen=True)
class Case:
    """A workload and its conditions. Delays are round trips."""

    workload: str
    items: int = 1
    streams: int = 1
    keys: str = "together"  # in one directory per stream, which a proxy may mirror; or "scattered", in one each
    delay_ms: int = 0  # to the members
    peer_ms: int = 0  # between them
    megabits: int = 0  # to the members; 0 is unlimited
    fault: str = "none"  # or one of outages.OUTAGES or outages.STALLS
    stall_ms: int = 0  # how long one of the latter lasts
    users: str = "no"  # or "yes", with simple tokens, or "jwt"
    members: str = "ours"  # or another of cluster.KINDS
    endpoints: str = "all"  # or "followers" or "leader"
    ttl_s: int = 20  # two thirds of it outlast an outage and gRPC's backoff

    def __str__(self) -> str:
        changed = (field.name for field in dataclasses.fields(self)[1:] if getattr(self, field.name) != field.default)
        return ",".join([self.workload, *(f"{name}={getattr(self, name)}" for name in changed)])


class Problem(typing.NamedTuple):
    kind: str  # "error", "lost lease", "missing event" or "wrong answer"
    operation: str
    detail: str
    times: int

    def __str__(self) -> str:
        return f"{self.times} x {self.kind} in {self.operation}: {self.detail}"


class Run:
    """A case's workload on one route, with keys below `prefix`. A driver has one run at a time."""

    def __init__(self, case: Case, remote: RemoteCluster, route: Route, driver: Driver, prefix: str,
                 deadline_s: int = DEADLINE_S) -> None:
        self._driver = driver
        workload = WORKLOADS[case.workload]
        login = {"user": workload.user, "password": PASSWORD} if case.users != "no" else {}
        if workload.keeps_watches and case.items > 100 * case.streams:
            route.link.shape(0)  # or the preparation alone would take minutes
        self._call("prepare", settings={
            "name": case.workload, "items": case.items, "streams": case.streams, "scattered": case.keys == "scattered",
            "ttl": case.ttl_s, "deadlineS": deadline_s, "prefix": prefix, "endpoints": route.endpoints,
            "members": remote.members.endpoints, **login})
        route.link.shape(case.delay_ms, case.megabits)

    def _call(self, op: str, **arguments: object) -> typing.Any:
        return self._driver.call("", f"workload-{op}", **arguments).result(HANG_S)

    def make_pass(self) -> float:
        """Returns its duration in seconds."""
        return self._call("pass")

    def hold(self) -> None:
        """Announces a fault. Writes and raw streams in flight may fail if their connection closes or a member answers with an
        error. New ones wait for release()."""
        self._call("hold")

    def release(self) -> None:
        self._call("release")

    def stall(self) -> None:
        """The same errors are allowed until resume(), and new calls do not wait."""
        self._call("stall")

    def resume(self) -> None:
        self._call("resume")

    def problems(self) -> list[Problem]:
        return sorted(Problem(*row) for row in self._call("problems"))

    def stop(self) -> None:
        self._call("stop")
