"""What an application does during a fault, and what it may receive. Each instance is one client on one path."""

import contextlib
import time

from tests.clients.dataset import Dataset, check_same, end_of
from tests.clients.deployment import MIRRORED, namespace_of
from tests.clients.drivers import HANG_S, CallError
from tests.clients.support import LANGUAGES
from tests.lib import cluster
from tests.lib.etcd_grpc import REVOKE, message
from tests.lib.relay import Relay

# A client that has received so little has not enlarged its flow-control window, so the rest is still in the servers.
GATE_BYTES = 30_000
RETRY_S = 0.1


class Scenario:
    """The steps run in the order of their definition. The fault follows begin(), and the recovery follows during_fault()."""

    after_compaction = False  # the history is compacted between prepare() and begin(); only for orderly faults

    def __init__(self, name, driver, path, fault, large, seed):
        self.name, self.driver, self.path, self.fault, self.large, self.seed = name, driver, path, fault, large, seed
        self.prefix = f"/{name}/"
        self.namespace = namespace_of(path)
        self.observer = fault.deployment.observer
        self.relay = Relay(fault.deployment.endpoint(path))
        self.interrupted = False  # the application received a permitted error

    def prepare(self):
        self.call("list", prefix=self.prefix).result()

    def begin(self):
        """Returns when the call is in flight."""

    def during_fault(self):
        pass

    def verify(self):
        pass

    def close(self):
        with self.relay, contextlib.suppress(OSError):
            self.call("close").done.wait(5)

    def call(self, op, **arguments):
        return self.driver.call(self.relay.endpoint, op, **arguments)

    def eventually(self, op, **arguments):
        """Repeats a call while the client reconnects."""
        deadline = time.monotonic() + HANG_S
        while time.monotonic() < deadline:
            with contextlib.suppress(CallError):
                return self.call(op, **arguments).result()
            time.sleep(RETRY_S)
        return self.call(op, **arguments).result()

    def outcome(self, call, must_succeed):
        """The result, or None after a permitted error."""
        try:
            return call.result()
        except CallError:
            if must_succeed:
                raise
            self.interrupted = True
            return None

    def stored(self):
        """The keys of this scenario in the cluster."""
        return self.observer.range(self.namespace + self.prefix, end_of(self.namespace + self.prefix)).kvs


class LargeAnswer(Scenario):
    """The application receives the whole answer or an error, and its client works afterwards."""

    def request(self):
        raise NotImplementedError

    def check(self, answer):
        self.large.check(answer)

    def is_delayed(self):
        return self.fault.delays_writes

    def must_succeed(self):
        return self.path in self.fault.unharmed or self.is_delayed()

    def begin(self):
        self.relay.hold_after(GATE_BYTES)
        self.pending = self.request()
        self.pending.continues_until(lambda: self.relay.held, "the beginning of the answer")

    def during_fault(self):
        if self.path in self.fault.failing_over and not self.is_delayed():
            self.outcome(self.pending, self.must_succeed())

    def verify(self):
        if answer := self.outcome(self.pending, self.must_succeed()):
            self.check(answer)
        self.large.check(self.eventually("list", prefix=self.large.keys[0]), prefix=self.large.keys[0])


class List(LargeAnswer):
    def prepare(self):
        super().prepare()
        self.fault.deployment.attract_mirror(self.path, self.large.prefix)

    def request(self):
        # The limits differ because a proxy may buffer one answer for identical requests.
        return self.call("list", prefix=self.large.prefix, limit=len(self.large.keys) + LANGUAGES.index(self.driver.language))

    def is_delayed(self):
        return False

    def must_succeed(self):
        return super().must_succeed() or (self.path == "mirrored" and self.fault.spares_mirrors)


class ReadingTxn(LargeAnswer):
    def request(self):
        return self.call("txn", prefixes=[self.large.prefix])


class WritingTxn(LargeAnswer):
    def request(self):
        return self.call("txn", key=self.prefix, value="written", prefixes=[self.large.prefix])

    def check(self, answer):
        super().check(answer)
        check_same([answer["revision"]], [kv.mod_revision for kv in self.stored()], "revisions")

    def verify(self):
        super().verify()
        assert [kv.version for kv in self.stored()] == [1], "the put was not applied exactly once"


class Delete(LargeAnswer):
    def prepare(self):
        super().prepare()
        self.deleted = Dataset(self.prefix, 100, 30_000, self.seed, self.namespace).write(self.observer)

    def request(self):
        return self.call("delete", prefix=self.prefix)

    def check(self, answer):
        self.deleted.check(answer)

    def verify(self):
        super().verify()
        assert not self.stored(), "the keys were not deleted"


class Watch(Scenario):
    """Events from before, during and after the fault arrive once and in order. The fault interrupts a response."""

    def prepare(self):
        self.watched = Dataset(MIRRORED + self.prefix, 4, 50_000, self.seed, self.namespace)
        self.fault.deployment.attract_mirror(self.path, self.watched.prefix)
        self.watch = self.call("watch", prefix=self.watched.prefix)
        self.watch.continues_until(lambda: self.watch.started, "the watch to be created")
        self.watched.write(self.observer)
        self.check_events()

    def begin(self):
        self.relay.hold_after(GATE_BYTES)
        for _ in range(3):
            self.watched.write(self.observer)
        self.watch.continues_until(lambda: self.relay.held, "the beginning of an event")

    def during_fault(self):
        self.watched.write(self.observer)
        if self.path in self.fault.failing_over:
            self.check_events()

    def verify(self):
        self.check_events()
        self.watched.write(self.observer)
        self.check_events()

    def check_events(self):
        expected = self.watched.events()
        with contextlib.suppress(TimeoutError):  # the comparison names what is missing
            self.watch.continues_until(lambda: expected[-1] in self.watch.events, "the last event")
        check_same(self.watch.events, expected, "events")


class IdleWatch(Watch):
    """A watcher whose last event was compacted survives an orderly stop."""

    after_compaction = True

    def begin(self):
        self.call("list", prefix=self.prefix).result()  # the server has applied the compaction

    def during_fault(self):
        pass


class Lease(Scenario):
    """A lease survives the fault and is renewed afterwards."""

    TTL_S = 30

    def begin(self):
        self.lease = self.call("lease", key=self.prefix, ttl=self.TTL_S)
        self.lease.continues_until(lambda: self.lease.started and self.lease.events, "the first renewal")
        self.relay.hold()

    def verify(self):
        before = len(self.lease.events)
        self.lease.continues_until(lambda: len(self.lease.events) > before, "a renewal")
        assert all(0 < ttl <= self.TTL_S for ttl in self.lease.events), f"wrong TTLs: {self.lease.events}"
        assert [kv for kv in self.stored() if kv.lease], "the key of a renewed lease is gone"


class RevokedLease(Lease):
    """The application learns that its lease was revoked during the fault."""

    def during_fault(self):
        self.observer.call(REVOKE, message(f1=self.stored()[0].lease))

    def verify(self):
        with contextlib.suppress(CallError):
            self.lease.result()
        assert not self.stored(), "the key of a revoked lease remains"


class Lock(Scenario):
    """A waiter gets the lock after its holder has released it, and not before."""

    def prepare(self):
        self.key = self.prefix + "lock"
        self.holder, self.waiter = (str(self.observer.grant(600)) for _ in range(2))
        self.call("lock", key=self.key, lease=self.holder).result()
        self.held_key = self.stored()[0].key

    def begin(self):
        self.waiting = self.call("lock", key=self.key, lease=self.waiter)
        self.waiting.continues_until(lambda: self.waiting.started or len(self.stored()) == 2, "the waiter to queue")

    def verify(self):
        self.eventually("list", prefix=self.prefix)
        assert self.held_key in [kv.key for kv in self.stored()], "the holder lost its lock"
        assert not (self.waiting.done.is_set() and self.acquired()), "the lock has two holders"
        self.eventually("unlock", lease=self.holder)
        if not self.acquired():
            self.eventually("lock", key=self.key, lease=self.waiter)
        assert len(self.stored()) == 1, "the new holder does not have the only key of the lock"
        self.eventually("unlock", lease=self.waiter)
        cluster.wait_for(lambda: not self.stored(), "the lock to be free")

    def acquired(self):
        return self.outcome(self.waiting, self.fault.spares_waiting_calls)


SCENARIOS = {"list": List, "reading-txn": ReadingTxn, "writing-txn": WritingTxn, "delete": Delete, "watch": Watch,
             "idle-watch": IdleWatch, "lease": Lease, "revoked-lease": RevokedLease, "lock": Lock}
