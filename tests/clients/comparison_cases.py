"""The cases of comparison_test.py: fixed ones for known faults, and drawn ones."""

import dataclasses
import itertools
import random
import typing
from collections.abc import Iterator, Sequence

from tests.clients.outages import OUTAGES, STALLS
from tests.clients.workloads import WORKLOADS, Case
from tests.lib import cluster

DELAYS_MS = (0, 20, 100)
STALL_MS = range(500, 12_001, 100)
# A follower of etcd dials its leader for each renewal. With a thousand leases, a direct client times out on two busy cores.
LEASES_AT_ETCD = 200
CHOICES = {"workload": tuple(WORKLOADS), "keys": ("together", "scattered"), "fault": ("none", *OUTAGES, *STALLS),
           "users": ("no", "yes", "jwt"), "members": cluster.KINDS, "endpoints": ("all", "followers", "leader")}

# Each of these has found a fault.
FIXED = {
    "distant-renewals": Case("keep-alive", 400, delay_ms=20, ttl_s=10),
    "rest-renewals-at-followers": Case("rest-keep-alive", 300, 300, peer_ms=100, endpoints="followers", ttl_s=10),
    "rest-renewals-at-etcd-followers": Case("rest-keep-alive", 300, 300, peer_ms=100, endpoints="followers", ttl_s=10,
                                            members=cluster.ETCD_37),
    "one-renewal-stream-at-followers": Case("keep-alive", 300, peer_ms=100, endpoints="followers", ttl_s=10),
    "put-across-restart": Case("put-delete", fault="restart"),
    "watch-across-outage": Case("watch-leader", fault="unreachable"),
    "mirrored-watch-across-restart": Case("watch-leader", 10, fault="restart"),
    "pipelined-watch-creations": Case("watch-pipeline", 1000, keys="scattered", delay_ms=100),
    "pipelined-watch-cancellations": Case("watch-cancel", 1000, keys="scattered", delay_ms=100),
    "rewritten-keys-across-reset": Case("watch-rewritten", 20, fault="reset"),
    "full-link": Case("range-stream", 1000, 50, delay_ms=20, megabits=2),
    "broken-list": Case("list", 1000, peer_ms=20, megabits=2, fault="restart", users="yes"),
    "huge-siblings": Case("huge-siblings", 3),
    "busy-siblings": Case("busy-siblings", 3),
    "busy-siblings-slow-link": Case("busy-siblings", 3, delay_ms=20, megabits=2, members="etcd-3.7"),
    "progress-of-quiet-watch": Case("watch-quiet"),
    "read-after-event": Case("get-after-event", endpoints="leader", users="yes"),
    "quiet-prefixes": Case("watch-quiet-prefixes", 50, 2),
    "old-values": Case("watch-large-values"),
    "late-unlock": Case("mutex", 24, 6, fault="leader-loss", stall_ms=2500),
    "late-rest-put": Case("rest-repeated-put", 12, 12, fault="leader-frozen", stall_ms=3000),
    "long-freeze": Case("repeated-put", 12, fault="follower-frozen", stall_ms=19_000, endpoints="followers"),
    "abandoned-put": Case("impatient-put", 12, fault="leader-loss", stall_ms=5000),
    "slow-fsync": Case("repeated-put", 12, fault="leader-fsync", stall_ms=2000),
    "defragmenting-leader": Case("repeated-put", 12, fault="leader-defrag", stall_ms=4000, members=cluster.ETCD_37),
}


def parse(text: str) -> Case:
    """Accepts the name of a fixed case, or what str() makes of any case. Raises ValueError or TypeError."""
    if text in FIXED:
        return FIXED[text]
    given: dict[str, typing.Any] = dict(setting.split("=") for setting in f"workload={text}".split(","))
    for name, value in given.items():
        if name not in CHOICES:
            given[name] = int(value)
        elif value not in CHOICES[name]:
            raise ValueError(f"unknown {name} {value}")
    return Case(**given)


def comparable(case: Case) -> bool:
    """False where a direct client succeeds or fails by chance, so that its outcome is no standard for the proxy."""
    crowded = case.items > 100 * case.streams
    # A follower of etcd forwards one renewal of a stream per round trip, so the outcome depends on the member that is picked.
    if crowded and case.workload.startswith("keep-alive") and case.peer_ms and case.members != cluster.OURS:
        return False
    # With hundreds of waiters, some of etcd's Lock calls do not return.
    if case.workload == "lock" and case.items > 1 and case.members != cluster.OURS:
        return False
    # etcd can refuse a simple token that another member has just issued, and clientv3 logs in for every stream.
    if case.users == "yes" and case.members != cluster.OURS and not case.workload.startswith("rest"):
        return False
    # clientv3 resumes one watch per round trip, in random order, which takes about as long as the deadline or longer.
    if crowded and case.workload in ("watch", "watch-leader") and case.delay_ms and case.fault != "none":
        return False
    # A member refuses a watch that requires a leader if it happens to resume during the election.
    return not (case.workload == "watch-leader" and case.fault.endswith(("-lost", "-frozen", "-fsync", "-defrag")))


def deck(chance: random.Random, cards: Sequence[typing.Any]) -> Iterator[typing.Any]:
    """Yields each card once before it repeats any, so that even a short run covers them all."""
    while True:
        yield from chance.sample(cards, len(cards))


def draw(seed: int, count: int) -> list[Case]:
    chance = random.Random(seed)
    shapes = {name: deck(chance, workload.shapes) for name, workload in WORKLOADS.items() if workload.shapes}
    conditions: dict[str, Sequence[object]] = {
        "delay_ms": DELAYS_MS, "peer_ms": DELAYS_MS, "megabits": (0, 0, 2), "members": (cluster.OURS, cluster.OURS, cluster.ETCD_37),
        "keys": CHOICES["keys"], "fault": CHOICES["fault"], "users": ("no", *CHOICES["users"])}
    decks = {name: deck(chance, cards) for name, cards in conditions.items()}

    def deal(plain: Case) -> Case:
        case = dataclasses.replace(plain, **{name: next(cards) for name, cards in decks.items()})
        return dataclasses.replace(case, stall_ms=chance.choice(STALL_MS) if case.fault in STALLS else 0,
                                   members=cluster.ETCD_37 if case.fault.endswith("-defrag") else case.members)

    def with_conditions(plain: Case) -> Case:
        while not comparable(case := deal(plain)):
            pass
        if case.members != cluster.OURS and (case.workload == "lease" or "keep-alive" in case.workload):
            return dataclasses.replace(case, items=min(case.items, LEASES_AT_ETCD))
        return case

    return [with_conditions(Case(name, *next(shapes[name]))) for name in itertools.islice(deck(chance, list(shapes)), count)]
