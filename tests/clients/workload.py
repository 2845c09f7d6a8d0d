"""The data of the endurance test, and the threads that repeat its activities."""

import collections
import random
import threading
import time

from tests.clients import support
from tests.clients.dataset import Dataset

FINISH_S = 180


class Workload:
    def __init__(self, client, seed):
        self.client, self.seed = client, seed
        self.static = Dataset("/static/", 100, 100_000, seed).write(client)
        self.changing = Dataset("/changing/", 100, 100_000, seed).write(client)
        self.over = threading.Event()
        self.outcomes = collections.defaultdict(collections.Counter)  # by activity
        self.failures = collections.Counter()
        self._threads, self._lock = [], threading.Lock()
        self._next_compaction = self.static.revision

    def repeat(self, activity, interval_s, who=""):
        """Starts a round of activity(random) every `interval_s` on average. A round may return a list of outcomes to count."""
        name = f"{activity.__name__} {who}".strip()

        def loop(choices):
            pause = choices.uniform(0, min(interval_s, 5))
            while not self.over.wait(pause):
                due = time.monotonic() + interval_s * choices.uniform(0.5, 1.5)
                try:
                    counter, found = self.outcomes[activity.__name__], activity(choices) or ["ok"]
                except Exception as error:  # noqa: BLE001  reported by finish()
                    counter, found = self.failures, [f"{name}: {support.describe(error)}"]
                with self._lock:
                    counter.update(found)
                pause = due - time.monotonic()

        choices = random.Random(f"{self.seed} {len(self._threads)}")
        self._threads.append(threading.Thread(target=loop, args=(choices,), name=name, daemon=True))
        self._threads[-1].start()

    def overwrite(self, choices):
        self.changing.write(self.client, sorted(choices.sample(self.changing.keys, 10)))

    def compact(self, _):
        """Keeps the history since the previous round."""
        if self.changing.revision > self._next_compaction:
            revision, self._next_compaction = self._next_compaction, self.changing.revision
            self.client.compact(revision)

    def finish(self):
        """Lets every activity complete its round, and returns the failures."""
        self.over.set()
        deadline = time.monotonic() + FINISH_S
        for thread in self._threads:
            thread.join(deadline - time.monotonic())
        with self._lock:
            return [*(f"{failure} ({count} times)" for failure, count in self.failures.items()),
                    *(f"{thread.name} hangs" for thread in self._threads if thread.is_alive())]
