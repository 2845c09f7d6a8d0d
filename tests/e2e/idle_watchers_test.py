#!/usr/bin/env tests/python
"""What idle watchers receive when a member stops after a compaction. The client libraries are in tests/clients."""

import http.client
import json
import subprocess

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.e2e.large_responses_test import metric
from tests.lib import cluster


class IdleWatchers(AuthCase):
    def start(self, *flags):
        self.member = cluster.EtcdCluster(1, self.scratch(), flags, kind=cluster.OURS).start().members[0]
        self.keep(self.member)

    def compact_and_stop(self):
        kv = self.client(self.member.endpoint)
        revision = [kv.put("other", "v").revision for _ in range(3)][-1]
        kv.compact(revision)
        self.member.process.terminate()
        self.member.process.wait(60)
        return revision

    def request(self, method, path, **more):
        self.addCleanup((connection := http.client.HTTPConnection(self.member.endpoint, timeout=60)).close)
        connection.request(method, path, **more)
        return connection

    def wait_for_watchers(self, count):
        support.wait_for(lambda: metric(self.member, "etcd_debugging_mvcc_watcher_total") == count, "the watchers")

    def test_rest_watchers_get_a_resume_point(self):
        self.start()
        lines = self.request("POST", "/v3/watch?key=idle")
        source = self.request("GET", "/v3/watch?key=idle", headers={"accept": "text/event-stream"})
        poll = self.request("GET", "/v3/watch?key=idle")
        self.wait_for_watchers(3)
        revision = self.compact_and_stop()

        _, progress, end = map(json.loads, lines.getresponse())
        self.assertEqual(list(progress["result"]), ["header"])
        self.assertEqual(progress["result"]["header"]["revision"], str(revision))
        self.assertIn("error", end)
        *_, progress, end = source.getresponse().read().strip().split(b"\n\n")
        self.assertEqual(progress, b"id: %d" % revision)
        self.assertTrue(end.startswith(b"event: error"))
        self.assertEqual(poll.getresponse().headers["x-gatehouse-next-revision"], str(revision + 1))

    def test_a_v2_watcher_gets_no_event(self):
        self.start("--enable-v2")
        wait = self.request("GET", "/v2/keys/idle?wait=true").getresponse()
        self.compact_and_stop()
        self.assertEqual(wait.read(), b"")

    def test_the_tool_resumes_and_prints_only_events(self):
        self.start()
        command = [cluster.GATEHOUSECTL, "--endpoints", self.member.endpoint, "watch", "idle"]
        tool = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(tool.kill)
        self.wait_for_watchers(1)
        self.compact_and_stop()
        self.member.start()
        self.client(self.member.endpoint).put("idle", "v")
        assert tool.stdout
        self.assertEqual([tool.stdout.readline() for _ in range(3)], [b"PUT\n", b"idle\n", b"v\n"])


if __name__ == "__main__":
    support.main()
