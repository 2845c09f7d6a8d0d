"""The cases of neighbors_test.py: what the heavy client does, and where."""

import dataclasses
import itertools
import random
import typing

from tests.clients.comparison_cases import deck
from tests.lib import cluster

# Over a peer link of this rate, the leader can send this many writes a second to both followers.
PEER_MEGABITS, WRITE_BYTES, WRITE_CAPACITY = 16, 4000, 240


@dataclasses.dataclass(frozen=True)
class Load:
    kind: str  # of call; see go/driver/neighbor_calls.go
    in_flight: int
    value_bytes: int = 0
    keys: int = 0  # that a list covers
    limit: int = 0  # of a list
    rate: int = 0  # calls per second, whatever the responses
    peer_megabits: int = 0
    connections: int = 1  # of gRPC, to each endpoint
    directories: int = 1  # at the top level, that it writes to


# No two lists can share a response, and a mirror can answer only current-pages. Values are 10 kB, so that decoding costs little.
LOADS = {
    "puts": Load("put", 1000, 100),
    "uploads": Load("put", 1000, 10_000),
    "writes": Load("put", 2000, WRITE_BYTES, peer_megabits=PEER_MEGABITS),
    "pages": Load("list", 200, 10_000, keys=11),
    "current-pages": Load("current-list", 200, 10_000, keys=11),
    "lists": Load("list", 64, 10_000, keys=1000),
    "txn-lists": Load("txn-list", 64, 10_000, keys=1000),
    "sorted-lists": Load("sorted-list", 500, 100, keys=20_000, limit=10),
    "logins": Load("login", 200),
    "failed-logins": Load("failed-login", 200),  # each with another password, so that none can share a call
    "unread-watches": Load("watch", 200, 10_000, rate=20),
    "scattered-uploads": Load("put", 300, 30_000, connections=30, directories=300),
    "lease-keys": Load("lease-keys", 200, 100, keys=12_800),
}
NOT_DRAWN = {"hashes": Load("hash", 100, 1000, keys=20_000), "long-list": Load("list", 1, 10_000, keys=1400, limit=1400)}
LINKS = {"fast": (0, 0), "limited": (0, 20), "distant": (100, 0), "slow": (20, 2)}  # round trip in ms, and Mbit/s
CHOICES: dict[str, tuple[str, ...]] = {
    "load": (*LOADS, *NOT_DRAWN), "protocol": ("grpc", "rest", "unix"), "place": ("same", "other", "twenty"), "link": tuple(LINKS),
    "members": cluster.KINDS, "endpoints": ("all", "leader"), "users": ("no", "yes", "jwt"), "route": ("proxy", "direct")}
REST_CONNECTIONS = 500


@dataclasses.dataclass(frozen=True)
class Case:
    load: str
    deadline_ms: int = 0  # of each attempt, with two retries. Without one, the neighbor is patient
    protocol: str = "grpc"  # with one connection to each endpoint, or REST with 500 in all. "unix" is gRPC at a proxy's Unix socket
    place: str = "same"  # the neighbor is on the bystanders' host, on another, or on twenty others that share a link
    link: str = "fast"  # from the hosts to the members
    members: str = cluster.ETCD_37
    endpoints: str = "all"
    users: str = "no"  # logins imply "yes"
    route: str = "proxy"
    in_flight: int = 0  # instead of the load's
    rate: int = 0  # calls per second, instead of a number in flight
    seconds: int = 6  # of load, which must outlast a lease
    bystanders: int = 3
    ttl_s: int = 5

    def __str__(self) -> str:
        changed = (field.name for field in dataclasses.fields(self)[1:] if getattr(self, field.name) != field.default)
        return ",".join([self.load, *(f"{name}={getattr(self, name)}" for name in changed)])

    @property
    def has_users(self) -> bool:
        return self.users != "no" or self.load.endswith("logins")

    def sized_load(self) -> Load:
        load = (LOADS | NOT_DRAWN)[self.load]
        # A list of 10 MB would take most of a case on a limited link, and 500 of them more memory than a test may use.
        if load.kind.endswith("list") and not load.limit and (self.link == "limited" or self.protocol == "rest"):
            load = dataclasses.replace(load, keys=min(load.keys, 100))
        if self.rate:
            return dataclasses.replace(load, in_flight=0, rate=self.rate)
        return dataclasses.replace(load, in_flight=self.in_flight or (REST_CONNECTIONS if self.protocol == "rest" else load.in_flight))


# Each of these has found a fault.
FIXED = {
    "upload": Case("uploads", link="limited", seconds=8),
    "slow-upload": Case("uploads", link="slow", seconds=10),
    "abandoned-pages": Case("pages", 2000, link="limited", rate=45, seconds=12),
    "patient-pages": Case("pages", link="limited", endpoints="leader", seconds=10),
    "patient-current-pages": Case("current-pages", link="limited", endpoints="leader", seconds=10),
    "write-overload": Case("writes", 1000, rate=3 * WRITE_CAPACITY, seconds=4),
    "direct-write-overload": Case("writes", 1000, rate=3 * WRITE_CAPACITY, seconds=4, members=cluster.OURS, route="direct"),
    "login-flood": Case("logins", endpoints="leader"),
    "large-lists": Case("lists", endpoints="leader"),
    "abandoned-sorts": Case("sorted-lists", 2000, seconds=10),
    "abandoned-watches": Case("unread-watches", 1000, protocol="rest", link="limited"),
    "fleet-write-overload": Case("writes", 2000, place="twenty", rate=10 * WRITE_CAPACITY),
    "one-long-list": Case("long-list", link="limited", endpoints="leader"),
    "scattered-uploads": Case("scattered-uploads", link="limited", seconds=8),
    "unix-pages": Case("pages", protocol="unix", link="limited", endpoints="leader"),
    "lease-keys": Case("lease-keys"),
    "hashes": Case("hashes"),
}


def parse(text: str) -> Case:
    """Accepts the name of a fixed case, or what str() makes of any case. Raises ValueError or TypeError."""
    if text in FIXED:
        return FIXED[text]
    given: dict[str, typing.Any] = dict(setting.split("=") for setting in f"load={text}".split(","))
    for name, value in given.items():
        if name not in CHOICES:
            given[name] = int(value)
        elif value not in CHOICES[name]:
            raise ValueError(f"unknown {name} {value}")
    return Case(**given)


def draw(seed: int, count: int) -> list[Case]:
    chance = random.Random(seed)
    conditions: dict[str, typing.Sequence[object]] = {
        "deadline_ms": (0, 0, 1000, 2000), "protocol": ("grpc", "rest"), "place": ("same", *CHOICES["place"]),
        "link": ("fast", "limited", "distant"), "members": (cluster.ETCD_37, cluster.ETCD_37, cluster.OURS),
        "endpoints": CHOICES["endpoints"], "users": ("no", "no", "no", "yes")}
    decks = {name: deck(chance, cards) for name, cards in conditions.items()}

    def deal(load: str) -> Case:
        case = Case(load, **{name: next(cards) for name, cards in decks.items()})
        # etcd can refuse a simple token that another member has just issued.
        if case.has_users and case.members != cluster.OURS and case.endpoints == "all":
            case = dataclasses.replace(case, users="jwt")
        if load == "writes" and case.deadline_ms:
            case = dataclasses.replace(case, rate=chance.choice((3, 10)) * WRITE_CAPACITY)
        return case

    return [deal(load) for load in itertools.islice(deck(chance, list(LOADS)), count)]
