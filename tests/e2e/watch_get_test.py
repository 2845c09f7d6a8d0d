#!/usr/bin/env tests/python
"""Watching by GET: Server-Sent Events and long polls.    watch_get_test.py [--proxy PROGRAM] [TEST]"""

import base64
import http.client
import json
import threading
import time
import urllib.parse

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc, etcd_rest
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post

TIMEOUT_S = 10.0
RESUMPTION_S = 10.0  # for which the proxy looks for another member before it ends a stream


def query(**fields):
    return "/v3/watch?" + urllib.parse.urlencode(fields)


def text(value):
    return base64.b64decode(value).decode()


class EventSource:
    """What a browser's does, without its reconnecting."""

    def __init__(self, port, path, **headers):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
        self.connection.request("GET", path, headers={"Accept": "text/event-stream", **{k.replace("_", "-"): v for k, v in headers.items()}})
        self.response = self.connection.getresponse()

    def read(self):
        """The next event as (type, id, data); None at the end. Comments are dropped."""
        kind, identity, data = "message", None, None
        while True:
            line = self.response.readline().decode()
            if not line:
                return None
            name, _, value = line.rstrip("\n").partition(": ")
            if name == "event":
                kind = value
            elif name == "id":
                identity = int(value)
            elif name == "data":
                data = json.loads(value)
            elif not line.strip() and data is not None:
                return kind, identity, data

    def events(self, count):
        """(id, key, value) of so many events."""
        found = []
        while len(found) < count:
            kind, identity, data = self.read()
            assert kind == "message", data
            for event in data["result"].get("events", []):
                found.append((identity, text(event["kv"]["key"]), text(event["kv"].get("value", ""))))
        return found

    def close(self):
        self.connection.close()


def poll(port, path, **headers):
    """(status, next revision, JSON)"""
    response = etcd_rest.request(port, "GET", path, headers=headers, timeout_s=TIMEOUT_S)
    following = response.getheader("x-gatehouse-next-revision")
    return response.status, following and int(following), json.loads(response.data) if response.data else None


class WatchGet(Case):
    """On a member, on a proxy, and on a proxy with a mirror."""

    @classmethod
    def setUpClass(cls):
        cls.shared = cluster.EtcdCluster(1, support.WORK / "member", kind=cluster.OURS).start()
        cls.addClassCleanup(cls.shared.stop)

    def setUp(self):
        super().setUp()
        self.client = self.client_of(self.shared.endpoints[0])
        self.prefix = f"{self.id().rpartition('.')[2]}/"

    def client_of(self, endpoint):
        client = etcd_grpc.Client(endpoint)
        self.addCleanup(client.close)
        return client

    def ports(self):
        yield int(self.shared.endpoints[0].rpartition(":")[2])
        for flags in ([], ["--mirror=*"]):
            proxy = self.proxy(self.shared.endpoints, *flags)
            yield proxy.port
            proxy.kill()

    def source(self, port, path, **headers):
        source = EventSource(port, path, **headers)
        self.addCleanup(source.close)
        return source

    def test_events_as_they_come(self):
        for port in self.ports():
            source = self.source(port, query(key=self.prefix, prefix=""))
            self.assertEqual((source.response.status, source.response.getheader("content-type"),
                              source.response.getheader("cache-control")), (200, "text/event-stream", "no-cache"))
            kind, identity, created = source.read()
            self.assertEqual((kind, identity, created["result"]["created"]), ("message", int(created["result"]["header"]["revision"]), True))
            first = self.client.put(self.prefix + "ä", "1").revision
            self.client.put("elsewhere", "x")
            second = self.client.put(self.prefix + "b", "2").revision
            self.assertEqual(source.events(2), [(first, self.prefix + "ä", "1"), (second, self.prefix + "b", "2")])

    def test_who_comes_back_misses_nothing_and_gets_nothing_twice(self):
        for port in self.ports():
            start = self.client.put(self.prefix, "0").revision
            told, source = [], self.source(port, query(key=self.prefix, prefix="", start_revision=start))
            writing = threading.Thread(target=lambda: [self.client.put(self.prefix + str(i % 7), str(i)) for i in range(400)])
            writing.start()
            while len(told) < 401:
                told += source.events(1)
                if len(told) % 50 == 0 and len(told) < 401:  # the connection breaks
                    last = told[-1][0]
                    source.close()
                    source = self.source(port, query(key=self.prefix, prefix="", start_revision=start), Last_Event_ID=str(last))
            writing.join()
            self.assertEqual([value for _, _, value in told], ["0"] + [str(i) for i in range(400)])

    def test_the_first_message_has_the_resume_point(self):
        for port in self.ports():
            path = query(key=self.prefix)
            identity = self.source(port, path).read()[1]
            revision = self.client.put(self.prefix, str(port)).revision
            self.assertLess(identity, revision)
            resumed = self.source(port, path, Last_Event_ID=str(identity))
            self.assertEqual(resumed.read()[1], identity)
            self.assertEqual(resumed.events(1), [(revision, self.prefix, str(port))])

    def test_a_poll_that_times_out_does_not_skip_history(self):
        etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch()))  # etcd reads history every 100 ms
        revision = self.client_of(etcd.endpoints[0]).put("k", "v").revision
        port = self.proxy(etcd.endpoints, "--mirror-by-use=false").port
        for _ in range(20):
            status, following, _ = poll(port, query(key="k", start_revision=revision, timeout="20ms"))
            self.assertIn((status, following), [(204, revision), (200, revision + 1)])

    def test_a_short_poll_waits_for_the_backlog(self):
        revision = self.client.put(self.prefix, "v").revision
        for port in self.ports():
            for _ in range(10):
                began = time.monotonic()
                status = poll(port, query(key=self.prefix, start_revision=revision, timeout="1ms"))[0]
                self.assertTrue(status == 200 or time.monotonic() - began > 0.2)
            self.assertEqual(poll(port, query(key=self.prefix + "quiet", start_revision=revision, timeout="1ms"))[:2], (204, revision))

    def test_an_id_ahead_of_the_cluster_cancels(self):
        for port in self.ports():
            ahead = self.client.put(self.prefix, "v").revision + 3
            intended = self.source(port, query(key=self.prefix, start_revision=ahead + 1), Last_Event_ID=str(ahead))
            self.source(port, query(key=self.prefix), Last_Event_ID=str(ahead)).close()
            source = self.source(port, query(key=self.prefix), Last_Event_ID=str(ahead))
            self.assertEqual((source.read()[0], source.read()[0], source.read()), ("message", "canceled", None))
            for _ in range(4):
                self.client.put(self.prefix, "v")
            self.assertEqual(intended.events(1), [(ahead + 1, self.prefix, "v")])

    def test_progress_moves_the_id(self):
        own = cluster.EtcdCluster(1, self.scratch(), ["--watch-progress-notify-interval=100ms"], kind=cluster.OURS).start()
        self.addCleanup(own.stop)
        revision = self.client_of(own.endpoints[0]).put("elsewhere", "x").revision
        source = self.source(int(own.endpoints[0].rpartition(":")[2]), query(key="k", progress_notify=""))
        self.assertTrue(source.read()[2]["result"]["created"])
        kind, identity, progress = source.read()
        self.assertEqual((kind, identity, progress["result"].get("events", [])), ("message", revision, []))

    def test_text_instead_of_base64(self):
        for port in self.ports():
            # Of both kinds, and what looks like the gateway's own names.
            values = ["ä \"created\":true", {"base64": b64(b"\xff")}, "\"canceled\":true}"]
            source = self.source(port, query(key=self.prefix + "ß", encoding="text"))
            self.assertTrue(source.read()[2]["result"]["created"])
            for value in values:
                status, answer = try_post(port, "/v3/kv/put?encoding=text", {"key": self.prefix + "ß", "value": value})
                self.assertEqual(status, 200, answer)
                kind, identity, data = source.read()
                kv = data["result"]["events"][0]["kv"]
                self.assertEqual((kind, str(identity), kv["key"], kv["value"]),
                                 ("message", answer["header"]["revision"], self.prefix + "ß", value))
            status, answer = try_post(port, "/v3/kv/range?encoding=text", {"key": self.prefix + "ß"})
            self.assertEqual((status, answer["kvs"][0]["value"]), (200, values[-1]))
            status, _, body = poll(port, query(key=self.prefix + "ß", encoding="text", start_revision=identity))
            self.assertEqual((status, body["result"]["events"][0]["kv"]["key"]), (200, self.prefix + "ß"))

    def test_a_poll_ends_with_the_first_events(self):
        for port in self.ports():
            answers = []
            start = self.client.put("elsewhere", "x").revision + 1  # whenever the poll begins
            path = query(key=self.prefix + "k", start_revision=start, timeout="30s")
            polling = threading.Thread(target=lambda at=port, path=path: answers.append(poll(at, path)))
            polling.start()
            time.sleep(0.3)  # so that it mostly waits
            revision = self.client.put(self.prefix + "k", "v").revision
            polling.join(TIMEOUT_S)
            status, following, body = answers[0]
            self.assertEqual((status, following), (200, revision + 1))
            self.assertEqual(text(body["result"]["events"][0]["kv"]["value"]), "v")
            # The next takes up where this one ended, whatever happened between.
            later = self.client.put(self.prefix + "k", "w").revision
            status, following, body = poll(port, query(key=self.prefix + "k", start_revision=following))
            self.assertEqual((status, following, text(body["result"]["events"][0]["kv"]["value"])), (200, later + 1, "w"))

    def test_a_poll_in_vain(self):
        for port in self.ports():
            revision = self.client.put(self.prefix + "other", "").revision
            began = time.monotonic()
            status, following, body = poll(port, query(key=self.prefix + "silent", timeout="300ms"))
            self.assertGreaterEqual(time.monotonic() - began, 0.29)
            self.assertEqual((status, body), (204, None))
            self.assertGreater(following, revision)
            self.assertEqual(poll(port, query(key=self.prefix + "silent", timeout="100ms", start_revision=following + 1000))[1],
                             following + 1000)

    def check_idle_polls(self, port, client):
        following = client.put("elsewhere", "x").revision + 1
        for _ in range(2):
            revision = [client.put("elsewhere", "x").revision for _ in range(3)][-1]
            path = query(key=self.prefix, prefix="", start_revision=following, timeout="50ms")
            following = revision + 1
            wait_for(lambda path=path, expected=(204, following): poll(port, path)[:2] == expected, "the resume point")
            client.compact(revision)
        client.put(self.prefix, "v")
        self.assertEqual(poll(port, query(key=self.prefix, start_revision=following))[:2], (200, following + 1))

    def test_an_idle_poll_stays_ahead_of_compaction(self):
        for port in self.ports():
            self.check_idle_polls(port, self.client)

    def test_the_progress_of_an_old_etcd_is_not_trusted(self):
        etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch()))
        if json.loads(cluster.http_get(int(etcd.endpoints[0].rpartition(":")[2]), "/version")[1])["etcdserver"] != "3.4.23":
            self.skipTest("needs the etcd of Debian 12")
        port = self.proxy(etcd.endpoints).port
        for _ in range(3):
            support.put(port, "elsewhere", "x")
        self.assertEqual(poll(port, query(key="k", start_revision=2, timeout="20ms"))[:2], (204, 2))

    def test_the_id_of_an_idle_event_source_advances(self):
        source = self.source(next(self.ports()), query(key=self.prefix))
        source.connection.sock.settimeout(60)
        source.read()
        revision = [self.client.put("elsewhere", "x").revision for _ in range(3)][-1]
        self.assertEqual(b"".join(source.response.readline() for _ in range(4)).decode(), f":\n\nid: {revision}\n\n")

    def test_what_was_compacted(self):
        for port in self.ports():
            for i in range(5):
                revision = self.client.put(self.prefix + "k", str(i)).revision
            self.client.compact(revision)
            old = query(key=self.prefix + "k", start_revision=1)
            status, _, body = poll(port, old)
            self.assertEqual((status, body["result"]["canceled"]), (200, True))
            source = self.source(port, old)
            while (event := source.read())[0] == "message":
                pass
            self.assertEqual((event[0], int(event[2]["result"]["compact_revision"])), ("canceled", revision))
            self.assertIsNone(source.read())

    def test_bad_requests(self):
        port = next(self.ports())
        for fields, why in ((dict(key="k", nonsense="1"), "nonsense: unknown"), (dict(key="k", start_revision="x"), "start_revision=x"),
                            (dict(key="k", encoding="latin1"), "encoding=latin1: unknown"), (dict(key="k", timeout="soon"), "timeout=soon"), (dict(key="k", timeout="-1s"), "timeout=-1s"),
                            (dict(key="k", prefix="", range_end="z"), "exclude each other")):
            status, _, body = poll(port, query(**fields))
            self.assertEqual(status, 400, fields)
            self.assertIn(why, body["message"])
        status, _, body = poll(port, query(key="k"), **{"Last-Event-ID": "abc"})
        self.assertEqual((status, body["message"]), (400, "Last-Event-ID: abc: not a revision"))
        # What etcd answers to a GET without our parameters stays.
        self.assertEqual(poll(port, "/v3/watch")[0], 501)

    def test_clients_that_go_leave_nothing(self):
        port = int(self.shared.endpoints[0].rpartition(":")[2])

        def watchers():
            status, body = cluster.http_get(port, "/debug/watchers")
            return sum(item.get("key") == self.prefix for item in json.loads(body)["items"])

        sources = [self.source(port, query(key=self.prefix)) for _ in range(20)]
        wait_for(lambda: watchers() == 20, "the watchers")
        for source in sources:
            source.response.close()
            source.close()
        wait_for(lambda: watchers() == 0, "the watchers to go")
        poll(port, query(key=self.prefix, timeout="50ms"))
        wait_for(lambda: watchers() == 0, "the poll's watcher to go")

    def test_after_the_members(self):
        own = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS).start()
        self.addCleanup(own.stop)
        proxy = self.proxy(own.endpoints)
        source = self.source(proxy.port, query(key="k"))
        source.read()
        own.stop()
        source.connection.sock.settimeout(RESUMPTION_S + TIMEOUT_S)
        kind, _, data = source.read()
        self.assertEqual(kind, "error")
        self.assertIn("error", data)
        self.assertIsNone(source.read())
        self.assertIn("503", support.curl("--http2-prior-knowledge", proxy.url + query(key="k"))[1])
        # After any other status, a browser would stop reconnecting.
        resumed = self.source(proxy.port, query(key="k"), Last_Event_ID="1")
        self.assertEqual((resumed.response.status, resumed.read()[:2], resumed.read()), (200, ("error", None), None))


if __name__ == "__main__":
    support.main()
