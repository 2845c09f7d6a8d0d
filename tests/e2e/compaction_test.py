#!/usr/bin/env tests/python
"""Physical compactions of a member are answered when their work is done: not a tick later, when something else wakes the
loop that waits.

    compaction_test.py [--proxy PROGRAM] [TEST]
"""

import threading

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc

CONNECTIONS = 8  # over both loops, most likely
ROUNDS = 20
SLOW_TICKS = ["--heartbeat-interval=10000", "--election-timeout=50000"]
ANSWER_S = 8.0  # an answer that waits for the next tick is too late


class Compaction(Case):
    def test_every_one_is_answered(self):
        member = cluster.EtcdCluster(1, self.scratch(), SLOW_TICKS, kind=cluster.OURS).start()
        self.addCleanup(member.stop)
        clients = [etcd_grpc.Client(member.endpoints[0]) for _ in range(CONNECTIONS)]
        for client in clients:
            self.addCleanup(client.close)
        failed, turn = [], threading.Lock()

        def work(client, name):
            try:
                for i in range(ROUNDS):
                    with turn:  # one at a time: nothing else wakes the loop that has to answer
                        revision = client.put(name, str(i)).revision
                        client.call(etcd_grpc.COMPACT, etcd_grpc.message(f1=revision, f2=True), timeout_s=ANSWER_S)
            except Exception as error:
                failed.append(f"{name}, round {i}: {error}")

        threads = [threading.Thread(target=work, args=(client, f"k{i}")) for i, client in enumerate(clients)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(failed, [])


if __name__ == "__main__":
    support.main()
