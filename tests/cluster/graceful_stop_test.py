#!/usr/bin/env tests/python
"""What clients see when a member or a proxy gets SIGTERM.    [ROUNDS=N] graceful_stop_test.py [--member PROGRAM] [TEST]"""

import concurrent.futures
import os
import threading

import grpc

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, Case
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64
from tests.lib.go_cases import needs_go

ROUNDS = int(os.environ.get("ROUNDS", "6"))
WRITERS = 12
DEFAULT_TIMING = ["--heartbeat-interval=100", "--election-timeout=1000"]


class GracefulStop(Case):
    def connect(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def proxy(self, members, *flags):
        program = MEMBER_BINARY().with_name("gatehouse-proxy")
        return self.enterContext(cluster.Proxy([member.endpoint for member in members], program, flags=flags))

    def assert_each_write_applies_once(self, clients, disturb):
        """Writes through the clients while disturb() runs."""
        stopping, errors = threading.Event(), []

        def write(number):
            count = 0
            while not stopping.is_set():
                count += 1
                try:
                    clients[number % len(clients)].put(f"w{number:02}", "v")
                except grpc.RpcError as error:
                    errors.append(error.details())
            return count
        clients[0].delete("w", "x")
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(write, number) for number in range(WRITERS)]
            try:
                wait_for(lambda: clients[0].range("w", "x").count == WRITERS, "the writers")
                disturb()
            finally:
                stopping.set()
        counts = [writer.result() for writer in writers]
        print(f"{len(errors)} of {sum(counts)} puts failed")
        self.assertEqual(errors, [])
        self.assertEqual([kv.version for kv in clients[0].range("w", "x").kvs], counts)

    def test_a_rolling_restart_fails_no_write_through_the_proxy(self):
        members = self.members(3, *DEFAULT_TIMING)

        def restart():
            for _ in range(ROUNDS):
                for choose in (members.leader, lambda: members.followers()[0]):
                    member = choose()
                    member.stop()
                    member.start()
        self.assert_each_write_applies_once([self.connect(self.proxy(members))], restart)

    def stop_leader_under_writes(self, members, leader):
        members.make_leader(leader)
        self.assert_each_write_applies_once([self.connect(member) for member in members.followers()], leader.stop)
        leader.start()

    def test_a_stopping_leader_fails_no_write_of_its_followers(self):
        members = self.members(3, *DEFAULT_TIMING)
        for number in range(ROUNDS):
            self.stop_leader_under_writes(members, members[number % 3])

    @needs_go
    def test_a_stopping_leader_fails_no_write_of_etcd_followers(self):
        members = self.members_of([MEMBER_BINARY(), support.stock_37(), support.stock_37()], DEFAULT_TIMING)
        for _ in range(ROUNDS // 2):
            self.stop_leader_under_writes(members, members[0])
        members.assert_same()

    def stop_under_waiting_calls(self, server, survivor):
        """Stops `server` while a Lock and a Campaign wait there. Returns the holder's lease and the calls to retry."""
        client, holder, waiter = self.connect(server), survivor.grant(60), survivor.grant(60)
        retries = []
        for name, path in (("q/lock", "/v3lockpb.Lock/Lock"), ("q/vote", "/v3electionpb.Election/Campaign")):
            client.call(path, etcd_grpc.message(f1=name, f2=holder))
            retries.append((path, etcd_grpc.message(f1=name, f2=waiter)))
        calls = [client.channel.unary_unary(path).future(request, timeout=30) for path, request in retries]
        rest = Rest(server)
        self.addCleanup(rest.close)
        rest.connection.request("POST", "/v3/lock/lock", f'{{"name": "{b64("q/lock")}"}}')
        wait_for(lambda: client.range("q/", "q0").count == 5, "the calls to wait")
        server.process.terminate()
        server.process.wait(support.CALL_TIMEOUT_S)
        # At the end of its drain, the server would only have closed the connections.
        for call in calls:
            self.assertEqual((call.code(), call.details()), (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped"))
        self.assertEqual(rest.connection.getresponse().status, 503)
        return holder, retries

    def assert_retries_succeed(self, client, holder, retries):
        client.call("/etcdserverpb.Lease/LeaseRevoke", etcd_grpc.message(f1=holder))
        for path, request in retries:
            client.call(path, request)

    def test_a_member_tells_waiting_calls_to_retry(self):
        members = self.members(3, *DEFAULT_TIMING)
        survivor = self.connect(members.leader())
        holder, retries = self.stop_under_waiting_calls(members.followers()[0], survivor)
        wait_for(lambda: survivor.range("q/", "q0").count == 4, "only the call without a lease to leave the queue")
        self.assert_retries_succeed(survivor, holder, retries)

    def test_a_proxy_tells_waiting_calls_to_retry(self):
        members = self.members(1)
        survivor = self.connect(members[0])
        for flags in ([], ["--namespace=n/"]):
            holder, retries = self.stop_under_waiting_calls(self.proxy(members, *flags), survivor)
            self.assert_retries_succeed(self.connect(self.proxy(members, *flags)), holder, retries)


if __name__ == "__main__":
    support.main()
