"""A well-behaved application in the endurance test. Each of its calls must succeed with the true answer."""

import functools
import time

from tests.clients.dataset import Dataset, check_same
from tests.lib.etcd_grpc import REVOKE, message

SMALL_CALL_S = 10  # far more than a busy machine needs, and less than a paused reader may take
WATCHED = "/changing/000"


class Application:
    """One client library at one endpoint. All applications share the dictionary `lock_holders`."""

    def __init__(self, name, driver, endpoint, workload, lock_holders):
        self.name, self.workload, self.lock_holders = name, workload, lock_holders
        self.call = functools.partial(driver.call, endpoint)
        self.lock_key = "/node-lock" if driver.language == "node" else "/lock"  # etcd3 has a protocol of its own
        self.lease_key = f"/lease/{name}"
        self.small = Dataset(f"/small/{name}/", 5, 100, workload.seed).write(workload.client)
        self.watched_after = workload.changing.revision
        self.watch = self.call("watch", prefix=WATCHED)
        self.lease = self.call("lease", key=self.lease_key, ttl=15)
        self.watch.continues_until(lambda: self.watch.started, "the watch to be created")
        self.lease.continues_until(lambda: self.lease.started, "the lease")

    def start(self):
        for activity, interval_s in ((self.small_txn, 0.3), (self.large_list, 4), (self.large_txn, 8), (self.delete, 8),
                                     (self.lock, 2), (self.check_watch, 5), (self.check_lease, 5)):
            self.workload.repeat(activity, interval_s, self.name)

    def put_or_not(self, choices):
        return choices.choice([{}, {"key": f"/written/{self.name}", "value": "value"}])

    def small_txn(self, choices):
        call = self.call("txn", prefixes=[self.small.prefix], **self.put_or_not(choices))
        assert call.done.wait(SMALL_CALL_S), f"a small answer took more than {SMALL_CALL_S} s"
        self.small.check(call.result())

    def large_list(self, choices):
        data = choices.choice([self.workload.static, self.workload.changing])
        acknowledged = self.workload.changing.revision
        data.check(self.call("list", prefix=data.prefix).result(), not_before=acknowledged)

    def large_txn(self, choices):
        data = self.workload.changing
        acknowledged = data.revision
        data.check(self.call("txn", prefixes=[data.prefix], **self.put_or_not(choices)).result(), not_before=acknowledged)

    def delete(self, choices):
        data = Dataset(f"/deleted/{self.name}/", 20, 50_000, choices.random()).write(self.workload.client)
        data.check(self.call("delete", prefix=data.prefix).result())

    def lock(self, choices):
        lease = self.workload.client.grant(120)
        try:
            self.call("lock", key=self.lock_key, lease=str(lease)).result()
            holder = self.lock_holders.setdefault(self.lock_key, self.name)
            assert holder == self.name, f"{holder} also holds the lock"
            time.sleep(choices.uniform(0, 0.3))
            del self.lock_holders[self.lock_key]
            self.call("unlock", lease=str(lease)).result()
        finally:
            self.workload.client.call(REVOKE, message(f1=lease))  # a failed call may have left its key

    def check_watch(self, _):
        expected = self.workload.changing.events(self.watched_after, WATCHED)
        self.watch.continues_until(lambda: len(self.watch.events) >= len(expected), "events")
        check_same(self.watch.events[:len(expected)], expected, "events")

    def check_lease(self, _):
        assert not self.lease.done.is_set() and self.workload.client.range(self.lease_key).count, "a renewed lease was lost"
