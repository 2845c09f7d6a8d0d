#!/usr/bin/env tests/python
"""The watch contract (watch_contract.py) on streams with several watchers, at members and through a proxy.

Each case runs rounds of random load until it has reached every situation that it is meant to check. GATEHOUSE_SEED determines the
random choices but not their timing. GATEHOUSE_ROUNDS sets the minimum number of rounds, and GATEHOUSE_MEMBER_KIND=etcd-3.7
runs the same checks with etcd as the members.
"""

import collections
import functools
import json
import os
import random
import time
import unittest
import zlib
from collections.abc import Callable, Sequence

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, fetch
from tests.e2e.watch_contract import RESUME_RULES, Event, Response, Transcript
from tests.e2e.watch_contract_client import StreamClient, prefix_end
from tests.lib import cluster, etcd_grpc, seeds
from tests.lib.etcd_grpc import message
from tests.lib.relay import Relay

SEED = seeds.choose()
MIN_ROUNDS = int(os.environ.get("GATEHOUSE_ROUNDS", "1"))
MEMBER_KIND = os.environ.get("GATEHOUSE_MEMBER_KIND", cluster.OURS)
EXTRA_ROUNDS = 20
TIMEOUT_S = 30
MIRROR_WAIT_S = 2.5  # a round without a new mirror only reaches fewer situations

# A burst exceeds both a fragment and the 2 MiB that automatic mirrors get. OVERSIZED always holds one, so it is never mirrored.
BURST_VALUES, BURST_VALUE_BYTES = 24, 100_000
CONFIGURED, OVERSIZED = b"/configured/", b"/oversized/"
PROXY_FLAGS = (f"--mirror={CONFIGURED.decode()}", "--mirror-max-bytes=8MiB", "--mirror-idle-timeout=2s", "--threads=2",
               "--drain-timeout=500ms")

ON_ANY_STREAM = {"progress answers": 50, "notifications of one watcher": 1, "large responses": 10,
                 "cuts after notifications": 1, "cuts after large responses": 1, "cuts after small responses": 1}
WITH_MIRRORS = {**ON_ANY_STREAM, "progress answers on mixed streams": 20, "moves to a mirror": 1, "moves to a member": 1,
                "automatic mirrors created": 1, "automatic mirrors dropped": 1}


class Writer:
    """The only writer of a cluster, so it knows the history without a watch."""

    def __init__(self, client: etcd_grpc.Client) -> None:
        self.client, self.revision = client, 1
        self.history: list[Event] = []
        self.keys: set[bytes] = set()

    def put(self, keys: Sequence[bytes], size: int = 0) -> None:
        value = str(self.revision).encode().ljust(size)
        puts = [message(f2=message(f1=key, f2=value)) for key in keys]
        self.revision = self.client.call(etcd_grpc.TXN, message(f2=puts)).revision
        self.history += [Event(self.revision, key, zlib.crc32(value)) for key in keys]
        self.keys.update(keys)

    def burst(self, prefix: bytes) -> None:
        for number in range(BURST_VALUES):
            self.put([b"%bburst-%d" % (prefix, number)], BURST_VALUE_BYTES)

    def delete(self, prefix: bytes) -> None:
        self.revision = self.client.delete(prefix, prefix_end(prefix)).revision
        deleted = sorted(key for key in self.keys if key.startswith(prefix))
        self.history += [Event(self.revision, key, None) for key in deleted]
        self.keys.difference_update(deleted)


class Load:
    """Drives the writer, the clients and the relays between the proxy and its members."""

    def __init__(self, writer: Writer, clients: Sequence[StreamClient], proxy: cluster.Proxy | None,
                 relays: Sequence[Relay]) -> None:
        self.writer, self.clients, self.proxy, self.relays = writer, clients, proxy, relays
        self.random = random.Random(SEED)
        self.prefixes = [CONFIGURED, OVERSIZED]
        self.observed: collections.Counter[str] = collections.Counter()
        self.sources: dict[int, str] = {}  # by watch ID, at the last sample
        self.answers: dict[StreamClient, int] = {}  # of the streams that were mixed at the last sample
        writer.burst(OVERSIZED)

    def counts(self) -> collections.Counter[str]:
        return sum((client.counts.copy() for client in self.clients), self.observed)

    def round(self, number: int) -> None:
        """All clients watch a new directory, which gets an automatic mirror and then outgrows it."""
        directory = b"/round-%d/" % number
        for client in self.clients:
            client.cutting = False
            for watcher in client.active():
                client.cancel(watcher)
        self.move_with_late_answers(directory)
        self.prefixes = [CONFIGURED, OVERSIZED, directory]
        for client in self.clients:
            client.cutting = True
            self.watch(client, CONFIGURED)
            self.watch(client, self.random.choice(self.prefixes) + b"idle")
        self.steps(20)
        for relay in self.random.sample(self.relays, len(self.relays)):
            relay.hold()
            self.steps(self.random.randint(5, 15))
            if self.random.random() < 0.2:
                relay.cut()
                relay.mend()
            relay.release()
            self.steps(5)
        self.build_backlogs([CONFIGURED, directory])
        self.settle()

    def move_with_late_answers(self, directory: bytes) -> None:
        """The events that move forwarded watchers to a new mirror arrive together with the answer to a progress request."""
        for client in self.clients:
            self.watch(client, OVERSIZED)
        self.prefixes = [OVERSIZED]
        # The first watcher is sampled at its member before the others cause a mirror.
        self.watch(self.clients[0], directory)
        self.await_progress(self.write)
        for client in self.clients[1:]:
            self.watch(client, directory)
        deadline = time.monotonic() + MIRROR_WAIT_S
        while self.proxy and time.monotonic() < deadline:
            items = json.loads(fetch(self.proxy.endpoint, "/debug/mirrors")[1])["items"]
            if any(item["state"] in ("serving", "guarded") and item["made_for"] != "configured" for item in items):
                break
            time.sleep(0.1)
        self.await_progress(self.write)
        for relay in self.relays:
            relay.hold()
        self.prefixes = [directory]
        for _ in range(10):
            self.write()
            self.request_progress()
        for relay in self.random.sample(self.relays, len(self.relays)):
            relay.release()
            self.steps(3)

    def mirrors(self, change: str) -> int:
        samples = support.metrics(self.proxy.port) if self.proxy else {}
        return int(support.total(samples, f"gatehouse_proxy_mirrors_{change}_total"))

    def watch(self, client: StreamClient, prefix: bytes) -> None:
        start = self.random.choice([0, self.writer.revision + self.random.randint(-20, 3)])
        client.add(Transcript(prefix, start, puts_only=self.random.random() < 0.2))

    def build_backlogs(self, prefixes: Sequence[bytes]) -> None:
        for client in self.random.sample(self.clients, len(self.clients) - 1):
            client.reading.clear()
        for prefix in prefixes:
            self.writer.burst(prefix)
            self.steps(5)
            self.writer.delete(prefix)
        for client in self.clients:
            client.reading.set()
            self.steps(5)

    def steps(self, count: int) -> None:
        for step in range(count):
            self.write()
            self.request_progress()
            if self.random.random() < 0.1:
                client = self.random.choice(self.clients)
                watcher = self.random.choice(client.active())
                client.cancel(watcher)
                self.watch(client, watcher.transcript.prefix)
            if step % 5 == 0:
                self.sample_sources()
            time.sleep(0.005)

    def write(self) -> None:
        self.writer.put([b"%b%d" % (self.random.choice(self.prefixes), i) for i in range(self.random.randint(1, 3))])

    def request_progress(self) -> None:
        for client in self.clients:
            if client.failure:
                raise client.failure
            if self.random.random() < 0.4:
                client.request_progress()

    def sample_sources(self) -> None:
        """Counts watchers that changed their source, and answers between two samples in which their stream had both sources."""
        if not self.proxy:
            return
        items = json.loads(fetch(self.proxy.endpoint, "/debug/watchers")[1])["items"]
        sources = {item["watch_id"]: item["from"] for item in items}
        answers = {}
        for client in self.clients:
            ids = [each for each in client.ids() if client.unique_ids and each in sources]
            for each in ids:
                self.observed[f"moves to a {sources[each]}"] += self.sources.get(each, sources[each]) != sources[each]
            if {sources[each] for each in ids} == {"mirror", "member"}:
                answers[client] = client.counts["progress answers"]
                self.observed["progress answers on mixed streams"] += answers[client] - self.answers.get(client, answers[client])
        self.sources, self.answers = sources, answers

    def settle(self) -> None:
        """Every stream must catch up and report progress while writes continue. It is not cut, which could hide a stall."""
        for client in self.clients:
            client.cutting = False
        self.write()
        self.await_progress(self.write)
        self.observed["automatic mirrors created"] = self.mirrors("made")
        self.observed["automatic mirrors dropped"] = self.mirrors("dropped")

    def await_progress(self, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Repeats the request, because a server may ignore it while a watcher is behind."""
        revision = self.writer.revision

        def answered() -> bool:
            meanwhile()
            self.request_progress()
            return all(watcher.answered >= revision for client in self.clients for watcher in client.active())

        cluster.wait_for(answered, f"progress up to revision {revision} on every stream", TIMEOUT_S)
        self.sample_sources()

    def finish(self) -> None:
        """Ends each open transcript with a notification that covers all writes. From then on, no request may be ignored."""
        def answered(client: StreamClient, before: int) -> bool:
            return client.counts["progress answers"] > before

        self.await_progress()
        for client in [*self.clients] * 3:
            condition = functools.partial(answered, client, client.counts["progress answers"])
            client.request_progress()
            cluster.wait_for(condition, "the answer to a single progress request", TIMEOUT_S)

    def restart_proxy(self) -> None:
        if self.proxy:
            self.steps(5)
            self.proxy.process.terminate()
            for _ in range(10):
                self.write()
                self.request_progress()
            self.proxy.process.wait(TIMEOUT_S)
            self.proxy.start()
            self.await_progress(self.write)


class Streams(AuthCase):
    def check(self, required: dict[str, int], auth: bool = False, proxy_flags: Sequence[str] = ()) -> None:
        users = self.users("--watch-progress-notify-interval=200ms", size=3, enabled=auth, kind=MEMBER_KIND)
        endpoints, proxy, relays = users.etcd.endpoints, None, []
        writer = Writer(self.client(endpoints[0], users.login("root")))
        if proxy_flags:
            relays = [self.enterContext(Relay(endpoint)) for endpoint in endpoints]
            proxy = self.proxy([relay.endpoint for relay in relays], *proxy_flags)
            endpoints = proxy.endpoints
        clients = []
        for i, rule in enumerate([*RESUME_RULES] * 2):
            clients.append(StreamClient(endpoints[i % len(endpoints)], users.login("app"), rule, unique_ids=i < 3, seed=SEED + i,
                                        at_etcd=MEMBER_KIND != cluster.OURS and not proxy))
            self.addCleanup(clients[-1].close)

        load = Load(writer, clients, proxy, relays)
        try:
            for number in range(1, MIN_ROUNDS + EXTRA_ROUNDS):
                load.round(number)
                missing = collections.Counter(required) - load.counts()
                if number >= MIN_ROUNDS and not missing:
                    break
            load.restart_proxy()
            load.finish()
        finally:
            for client in clients:
                client.close()
            print(f"\n{number} rounds, {len(writer.history)} events, {dict(sorted(load.counts().items()))}", flush=True)
            self.assert_contract(clients, writer.history)
        self.assertFalse(missing, "these situations were not reached often enough")

    def assert_contract(self, clients: Sequence[StreamClient], history: Sequence[Event]) -> None:
        found = collections.defaultdict(list)
        for client in clients:
            if client.failure:
                found["stream failed"].append(str(client.failure))
            for watcher in client.watchers:
                for kind, details in watcher.transcript.violations(history):
                    found[kind].append(details)
        if found:
            self.fail(f"GATEHOUSE_SEED={SEED}" + "".join(f"\n{len(cases)} x {kind}: {cases[0]}" for kind, cases in found.items()))

    def test_members(self) -> None:
        self.check(ON_ANY_STREAM)

    def test_members_with_authentication(self) -> None:
        self.check(ON_ANY_STREAM, auth=True)

    def test_proxy(self) -> None:
        self.check(WITH_MIRRORS, proxy_flags=PROXY_FLAGS)

    def test_proxy_with_authentication(self) -> None:
        self.check(WITH_MIRRORS, auth=True, proxy_flags=[*PROXY_FLAGS, f"--user=app:{PASSWORD}"])

    def test_proxy_with_authentication_and_no_user(self) -> None:
        self.check(WITH_MIRRORS, auth=True, proxy_flags=[*PROXY_FLAGS, "--mirror-borrow-for-watches"])


class Checker(unittest.TestCase):
    def test_each_kind_of_violation_is_detected(self) -> None:
        first, _, second, third = history = [Event(2, b"a", 1), Event(3, b"b", 1), Event(4, b"a", None), Event(4, b"a2", 1)]

        def kinds(*responses: Response) -> list[str]:
            return [kind for kind, _ in Transcript(b"a", 2, responses=list(responses)).violations(history)]

        def both(text: str) -> list[str]:
            return [f"Go {text}", f"Node {text}"]

        self.assertEqual(kinds(Response(3, [first]), Response(3), Response(4, [second, third])), [])
        self.assertEqual(kinds(Response(4, [second, third])), ["wrong event"])
        self.assertEqual(kinds(Response(2, [first]), Response(2, [first])), ["wrong event"])
        self.assertEqual(kinds(Response(4, [first])), ["Node loses events if cut after events"])
        self.assertEqual(kinds(Response(4, [first, second])), both("loses events if cut after events"))
        self.assertEqual(kinds(Response(2)), both("loses events if cut after a notification"))
        self.assertEqual(kinds(Response(2, [first]), Response(1)), both("repeats events if cut after a notification"))


if __name__ == "__main__":
    print(f"GATEHOUSE_SEED={SEED}", flush=True)
    support.main()
