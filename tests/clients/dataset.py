"""Keys that a test writes, with their history: the truth that answers are compared with. drivers.py defines the formats."""

import itertools
import random
import threading
import zlib

from tests.lib.etcd_grpc import TXN, message

BATCH_BYTES = 1_000_000
BATCH_KEYS = 128


def end_of(prefix):
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def check_same(actual, expected, what):
    for index, (got, wanted) in enumerate(itertools.zip_longest(actual, expected)):
        assert got == wanted, f"wrong answer: {len(actual)} of {len(expected)} {what}; number {index} is {got}, not {wanted}"


class Dataset:
    """`count` values of `size` bytes below a prefix, which nobody else writes. Thread-safe."""

    def __init__(self, prefix, count, size, seed, namespace=""):
        self.prefix, self.size, self.namespace = prefix, size, namespace
        self.keys = [f"{prefix}{index:04}" for index in range(count)]
        self.revision = 0  # of the last acknowledged write
        self._values = random.Random(f"{seed} {namespace}{prefix}")
        self._versions = {key: [] for key in self.keys}
        self._lock = threading.Lock()  # held during a write, because a reader may see it before it is acknowledged

    def write(self, client, keys=None):
        """Gives new values to these keys, or to all."""
        keys, batch = keys or self.keys, min(BATCH_KEYS, BATCH_BYTES // self.size)
        for at in range(0, len(keys), batch):
            values = {key: self._values.randbytes(self.size) for key in keys[at:at + batch]}
            puts = [message(f2=message(f1=self.namespace + key, f2=value)) for key, value in values.items()]
            with self._lock:
                self.revision = client.call(TXN, message(f2=puts), timeout_s=60).revision
                for key, value in values.items():
                    self._versions[key].append([key, self.revision, zlib.crc32(value)])
        return self

    def check(self, answer, lists=1, prefix="", not_before=None):
        """The answer must have that many lists of the prefix, true at its revision. By default it must follow every write."""
        revision, oldest = answer["revision"], not_before or self.revision
        assert revision >= oldest, f"wrong answer: revision {revision} after {oldest} was acknowledged"
        assert len(answer["lists"]) == lists, f"wrong answer: {len(answer['lists'])} of {lists} lists"
        with self._lock:
            expected = [next(entry for entry in reversed(versions) if entry[1] <= revision)
                        for key, versions in self._versions.items() if key.startswith(prefix)]
        for listed in answer["lists"]:
            check_same(listed["kvs"], expected, "keys")
            assert listed["count"] == len(expected), f"wrong answer: count {listed['count']} with {len(expected)} keys"

    def events(self, after=0, prefix=""):
        """What a watch with prev_kv must deliver after that revision."""
        with self._lock:
            events = [[entry, previous] for key, versions in self._versions.items() if key.startswith(prefix)
                      for previous, entry in itertools.pairwise([None, *versions]) if entry[1] > after]
        return sorted(events, key=lambda event: event[0][1])
