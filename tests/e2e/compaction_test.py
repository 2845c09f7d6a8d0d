#!/usr/bin/env tests/python
"""Physical compactions of a member are answered when their work is done: not a tick later, when something else wakes the
loop that waits.

    compaction_test.py [--proxy PROGRAM] [TEST]
"""

import statistics
import threading
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc

CONNECTIONS = 8  # over both loops, most likely
ROUNDS = 20
SLOW_TICKS = ["--heartbeat-interval=1000", "--election-timeout=10000"]
SOON_S = 0.25  # for most; by ticks it is half a second
ANSWER_S = 15.0


class Compaction(Case):
    def test_every_one_is_answered(self):
        member = cluster.EtcdCluster(1, self.scratch(), SLOW_TICKS, kind=cluster.OURS).start()
        self.addCleanup(member.stop)
        clients = [etcd_grpc.Client(member.endpoints[0]) for _ in range(CONNECTIONS)]
        for client in clients:
            self.addCleanup(client.close)
        failed, took, turn = [], [], threading.Lock()

        def work(client, name):
            try:
                for i in range(ROUNDS):
                    with turn:  # one at a time: nothing else wakes the loop that has to answer
                        revision = client.put(name, str(i)).revision
                        began = time.monotonic()
                        client.call(etcd_grpc.COMPACT, etcd_grpc.message(f1=revision, f2=True), timeout_s=ANSWER_S)
                        took.append(time.monotonic() - began)
            except Exception as error:
                failed.append(f"{name}, round {i}: {error}")

        threads = [threading.Thread(target=work, args=(client, f"k{i}")) for i, client in enumerate(clients)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failed, [])
        self.assertLess(statistics.median(took), SOON_S)


if __name__ == "__main__":
    support.main()
