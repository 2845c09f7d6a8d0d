"""Paused, slow and greedy readers for the endurance test. They may be refused or canceled, but never get a wrong answer."""

import contextlib
import hashlib
import zlib

import grpc

from tests.clients import support
from tests.clients.dataset import check_same, end_of
from tests.lib.etcd_grpc import RANGE, TXN, WATCH, Answer, Client, WatchAnswer, fields, message, one
from tests.lib.relay import Relay

SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
GATE_BYTES = 30_000
SLOW_BYTES_PER_S = 20_000
LONGEST_PAUSE_S = 90
INTERVALS_S = {"paused_lists": 5, "paused_txns": 5, "paused_snapshots": 60, "paused_watches": 5, "slow_list": 5,
               "slow_short_list": 5, "many_txns": 30, "huge_txn": 60}


def span(prefix):
    return message(f1=prefix, f2=end_of(prefix))


def txn(prefixes, writing):
    puts = [message(f2=message(f1="/written/reader", f2="value"))] if writing else []
    return message(f2=puts + [message(f1=span(prefix)) for prefix in prefixes])


def entry(kv):
    return [bytes(kv.key).decode(errors="replace"), kv.mod_revision, zlib.crc32(kv.value)]


def summary(path, response):
    """A response to Range or Txn, as a driver would report it."""
    answer = Answer(memoryview(response))
    ranges = [answer] if path == RANGE else [Answer(one(op, 1)) for op in map(fields, answer.fields.get(3, [])) if 1 in op]
    return {"revision": answer.revision, "lists": [{"count": got.count, "kvs": list(map(entry, got.kvs))} for got in ranges]}


def outcome(check, *arguments):
    try:
        return check(*arguments) or "ok"
    except grpc.RpcError as error:
        return support.describe(error)[:100]


def check_snapshot(stream):
    """A snapshot ends with its SHA-256."""
    digest, last = hashlib.sha256(), b""
    for response in stream:
        digest.update(last)
        last = one(fields(response), 3, b"")
    assert digest.digest() == last, "wrong answer: the snapshot does not match its checksum"


class Readers:
    """Each round connects to one of the endpoints."""

    def __init__(self, endpoints, workload):
        self.endpoints, self.workload = endpoints, workload

    def start(self, kinds, name):
        for kind in kinds:
            self.workload.repeat(getattr(self, kind), INTERVALS_S[kind], name)

    @contextlib.contextmanager
    def relayed(self, choices):
        with Relay(choices.choice(self.endpoints)) as relay, contextlib.closing(Client(relay.endpoint)) as client:
            yield relay, client

    def pause(self, relay, choices):
        self.workload.over.wait(choices.uniform(2, LONGEST_PAUSE_S))
        relay.release()

    def send(self, client, path, request, data, **expected):
        """Starts a call. Returns it, and a function that waits for its answer and checks it."""
        acknowledged = data.revision
        call = client.channel.unary_unary(path).future(request)
        return call, lambda: data.check(summary(path, call.result()), not_before=acknowledged, **expected)

    def paused(self, choices, path, requests):
        with self.relayed(choices) as (relay, client):
            relay.hold_after(GATE_BYTES)
            calls = [self.send(client, path, request, self.workload.changing) for request in requests]
            self.pause(relay, choices)
            return [outcome(check) for _, check in calls]

    def paused_lists(self, choices):
        return self.paused(choices, RANGE, [span(self.workload.changing.prefix)] * 20)

    def paused_txns(self, choices):
        return self.paused(choices, TXN, [txn([self.workload.changing.prefix], writing) for writing in (False, True)] * 10)

    def paused_snapshots(self, choices):
        with self.relayed(choices) as (relay, client):
            relay.hold_after(GATE_BYTES)
            streams = [client.channel.unary_stream(SNAPSHOT)(b"") for _ in range(16)]
            self.pause(relay, choices)
            for stream in streams[1:]:
                stream.cancel()
            return [outcome(check_snapshot, streams[0])]

    def paused_watches(self, choices):
        data = self.workload.changing
        with self.relayed(choices) as (relay, client):
            relay.hold_after(GATE_BYTES)
            after = data.revision
            create = message(f1=span(data.prefix) + message(f3=after + 1, f6=True))
            streams = [client.channel.stream_stream(WATCH)(iter([create])) for _ in range(100)]
            self.pause(relay, choices)
            for stream in streams[2:]:
                stream.cancel()
            return [outcome(self.check_watch, stream, after) for stream in streams[:2]]

    def check_watch(self, stream, after):
        expected, received = self.workload.changing.events(after), 0
        for response in map(WatchAnswer, stream):
            wanted = expected[received:received + len(response.events)]
            # As in etcd, an event lacks its previous value if that has been compacted.
            check_same([[entry(kv), entry(previous) if previous else true_previous]
                        for (_, kv, previous), (_, true_previous) in zip(response.events, wanted)], wanted, "events")
            received += len(wanted)
            if response.canceled:
                return "compacted" if response.compact_revision else f"canceled: {response.reason}"
            if received == len(expected):
                return "ok"
        return "ended"

    def slow(self, choices, data, prefix):
        with self.relayed(choices) as (relay, client):
            relay.bytes_per_s = SLOW_BYTES_PER_S
            call, check = self.send(client, RANGE, span(prefix), data, prefix=prefix)
            while not (call.done() or self.workload.over.wait(0.5)):
                pass
            relay.bytes_per_s = None
            return [outcome(check)]

    def slow_list(self, choices):
        """Would take 500 s, while its keys are overwritten and compacted."""
        return self.slow(choices, self.workload.changing, self.workload.changing.prefix)

    def slow_short_list(self, choices):
        return self.slow(choices, self.workload.static, "/static/000")

    def greedy(self, choices, count, prefix, lists, writing):
        with contextlib.closing(Client(choices.choice(self.endpoints))) as client:
            request = txn([prefix] * lists, writing)
            calls = [self.send(client, TXN, request, self.workload.static, prefix=prefix, lists=lists) for _ in range(count)]
            return [outcome(check) for _, check in calls]

    def many_txns(self, choices):
        """600 concurrent answers of 1 MB."""
        return self.greedy(choices, 600, "/static/000", lists=1, writing=choices.random() < 0.5)

    def huge_txn(self, choices):
        """One write whose answer, 640 MB, is larger than the heap."""
        return self.greedy(choices, 1, self.workload.static.prefix, lists=64, writing=True)
