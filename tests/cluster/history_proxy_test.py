#!/usr/bin/env tests/python
"""A proxy whose endpoints have different histories does not mix them."""

import http.client
import json
import pathlib
import time

from tests.cluster import support
from tests.cluster.autopilot_support import call, put, wipe
from tests.cluster.history_support import HistoryCase, keys
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64


class SplitCluster(HistoryCase):
    def setUp(self) -> None:
        super().setUp()
        members = self.cluster()
        self.agreed(members)
        self.forced, *self.majority = members
        program = pathlib.Path(support.MEMBER_BINARY()).with_name("gatehouse-proxy")
        self.proxy = self.enterContext(cluster.Proxy([each.endpoint for each in members], program))

    def force(self) -> None:
        self.forced.stop()
        self.forced.argv.append("--force-new-cluster")
        self.forced.start()
        wait_for(lambda: "its data is from another history" in self.proxy.log(), "the proxy to see the forced member")

    def write(self, key: str) -> None:
        wait_for(lambda: put(self.proxy, key) is None, "a write")

    def change_sides(self) -> None:
        for member in self.majority:
            member.kill()
        joiner = self.majority[0]
        wipe(joiner)
        joiner.argv.append(f"--join={self.forced.peer_url}")
        joiner.start()
        self.write("forced")

    def watch(self, token: str = "") -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(self.proxy.endpoint, timeout=60)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("a"), "range_end": b64("z")}}),
                           {"Authorization": token} if token else {})
        stream = connection.getresponse()
        self.assertIn("created", json.loads(stream.readline())["result"])
        return stream

    def test_requests_go_to_one_side(self) -> None:
        self.force()
        for _ in range(20):
            self.write("majority")
            answer = wait_for(lambda: call(self.proxy, "/v3/kv/range", {"key": b64("majority")}).get("header"), "a read")
            self.assertGreater(int(answer["revision"]), 2)
        self.change_sides()
        self.assertEqual(keys(self.forced), ["canary", "forced"])

    def test_writes_fail_while_only_the_forced_member_runs(self) -> None:
        self.force()
        for _ in range(20):
            self.write("majority")
        time.sleep(5)  # every loop of the proxy has probed both sides
        for member in self.majority:
            member.kill()
        for _ in range(20):
            self.assertIsNotNone(put(self.proxy, "lost"))
            time.sleep(0.1)
        self.assertEqual(keys(self.forced), ["canary"])

    def test_the_majority_survives_a_restart_beside_the_forced_member(self) -> None:
        self.force()
        self.write("majority")
        restarted, other = self.majority
        restarted.stop()
        wait_for(lambda: "leader" not in call(other, "/v3/maintenance/status", {}), "the loss of the leader")
        restarted.start()
        self.assertEqual(keys(restarted), ["canary", "majority"])

    def test_the_history_is_seen_without_a_token(self) -> None:
        self.ctl(self.forced, "user", "add", "root:pw")
        self.ctl(self.forced, "auth", "enable")
        self.force()
        self.assertRegex(self.proxy.log(), rf"{self.forced.endpoint}.*another history")

    def test_a_watch_that_saw_lost_revisions_is_canceled(self) -> None:
        self.force()
        stream = self.watch()
        self.write("majority")
        self.assertIn("events", json.loads(stream.readline())["result"])
        self.change_sides()
        while "events" in (result := json.loads(stream.readline())["result"]):
            self.assertEqual(result["events"][0]["kv"]["key"], b64("majority"))
        self.assertIn("history of the cluster has changed", result["cancel_reason"])
        self.assertGreater(int(result["compact_revision"]), 0)

    def test_a_watch_is_canceled_although_the_forced_member_refuses_its_token(self) -> None:
        self.ctl(self.forced, "user", "add", "root:pw")
        self.ctl(self.forced, "auth", "enable")
        self.forced.stop()
        login = {"name": "root", "password": "pw"}
        stream = self.watch(wait_for(lambda: call(self.proxy, "/v3/auth/authenticate", login).get("token"), "a token"))
        self.ctl(self.majority[0], "--user=root:pw", "put", "lost", "")
        self.assertIn("events", json.loads(stream.readline())["result"])
        for member in self.majority:
            member.kill()
        self.forced.argv.append("--force-new-cluster")
        self.forced.start()
        self.assertIn(b"history of the cluster has changed", stream.readline())

    def test_a_watch_that_saw_only_common_revisions_continues(self) -> None:
        self.force()
        stream = self.watch()
        self.change_sides()
        self.assertEqual(json.loads(stream.readline())["result"]["events"][0]["kv"]["key"], b64("forced"))


if __name__ == "__main__":
    support.main()
