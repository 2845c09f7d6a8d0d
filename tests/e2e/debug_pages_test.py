#!/usr/bin/env tests/python
"""The pages below /debug/ of members and proxies.    debug_pages_test.py [--proxy PROGRAM] [TEST]"""

import json
import signal

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for


def port_of(endpoint):
    return int(endpoint.rsplit(":", 1)[1])


def page(port, name):
    status, body = cluster.http_get(port, f"/debug/{name}")
    assert status == 200, (status, body)
    found = json.loads(body)
    assert found["page"] == name
    return found


def items(port, name):
    found = page(port, name)
    assert found["silent"] == [] and found["left_out"] == 0, found
    return found["items"]


class DebugPages(Case):
    def members(self, size=1, *flags):
        members = cluster.EtcdCluster(size, self.scratch(), flags, kind=cluster.OURS)
        self.addCleanup(members.stop)
        return members.start()

    def client(self, endpoint):
        client = etcd_grpc.Client(endpoint)
        self.addCleanup(client.close)
        return client

    def test_the_pages_are_listed(self):
        members = self.members()
        proxy = self.proxy(members.endpoints)
        for port, names in ((port_of(members.endpoints[0]), ["connections", "peers", "queues", "watchers"]),
                            (proxy.port, ["connections", "declarations", "held", "kept", "mirrors", "queues", "services", "templates",
                                          "upstreams", "watchers"])):
            status, body = cluster.http_get(port, "/debug/")
            self.assertEqual(status, 200)
            self.assertEqual([line.split()[0] for line in body.decode().splitlines()], [f"/debug/{name}" for name in names])
            for name in names:
                page(port, name)
            self.assertEqual(cluster.http_get(port, "/debug/nothing")[0], 404)
            self.assertEqual(support.curl("-X", "POST", f"http://127.0.0.1:{port}/debug/queues")[1], "1.1 405")

    def test_a_name_may_have_led_a_browser_here(self):
        members = self.members()
        port = port_of(members.endpoints[0])
        for host, status in (("localhost", "200"), ("127.0.0.1:1", "200"), ("[::1]:1", "200"), ("localhost.example.org", "403"),
                             ("example.org", "403"), ("127.0.0.1.example.org", "403")):
            self.assertEqual(support.curl("-H", f"Host: {host}", f"http://127.0.0.1:{port}/debug/watchers")[1], f"1.1 {status}", host)

    def test_watchers(self):
        members = self.members()
        proxy = self.proxy(members.endpoints, "--mirror=/held/")
        wait_for(lambda: [item["state"] for item in items(proxy.port, "mirrors")] == ["serving"], "the mirror")
        client = self.client(members.endpoints[0])
        revision = client.put("/held/a", "1").revision
        for port, endpoint in ((port_of(members.endpoints[0]), members.endpoints[0]), (proxy.port, proxy.endpoint)):
            watch = self.client(endpoint).watch()
            watch.create("/held/", "/held0")
            watch.create("/far", start=revision + 1000)
            # At the member the mirror watches /held/ too, and the page has the order in which the threads answer.
            listed = items(port, "watchers")
            (ours,) = (item["client"] for item in listed if item["watch_id"] == 1)
            found = {item.get("key", item.get("from")): item for item in listed if item["client"] == ours}
            held = found["/held/"]
            self.assertEqual((held["range_end"], held["state"]), ("/held0", "synced"))
            self.assertGreater(held["next_revision"], revision)
            if port == proxy.port:
                self.assertEqual((held["from"], found["member"]["watch_id"]), ("mirror", 1))
            else:
                self.assertEqual(found["/far"]["next_revision"], revision + 1000)
            watch.close()
            wait_for(lambda at=port, client=ours: all(item["client"] != client for item in items(at, "watchers")),
                     "the watchers to go")

    def test_more_than_fit(self):
        members = self.members()
        port = port_of(members.endpoints[0])
        watch = self.client(members.endpoints[0]).watch()
        for i in range(1001):
            watch.create(f"k{i}")
        found = page(port, "watchers")
        self.assertEqual((len(found["items"]), found["left_out"]), (1000, 1))

    def test_a_slow_client_is_seen(self):
        members = self.members()
        port = port_of(members.endpoints[0])
        watcher = support.RestWatch(port, "big")
        name = "%s:%d" % watcher.connection.sock.getsockname()
        client = self.client(members.endpoints[0])

        def seen():
            client.put("big", "x" * 1_000_000)
            connection = next(item for item in items(port, "connections") if item["client"] == name)
            return connection["unsent_bytes"] > 0

        wait_for(seen, "what the client does not read")
        watcher.close()

    def test_queues_and_peers(self):
        members = self.members(3)
        revision = self.client(members.endpoints[0]).put("k", "v").revision
        self.assertGreater(revision, 1)
        roles, peers = {}, {}
        for member in members.members:
            port = port_of(member.endpoint)

            def settled(at=port):
                found = next(item for item in items(at, "queues") if item["source"] == "replica")
                return found["to_apply"] == 0 and found["leader"] != "0"

            wait_for(settled, "all to be applied")
            roles[port] = next(item for item in items(port, "queues") if item["source"] == "replica")["role"]
            wait_for(lambda at=port: all(item["active"] and item["append_stream"] for item in items(at, "peers")), "the streams")
            peers[port] = items(port, "peers")
        self.assertEqual(sorted(roles.values()), ["follower", "follower", "leader"])
        for port, role in roles.items():
            self.assertEqual(len(peers[port]), 2)
            self.assertEqual(["match" in peer for peer in peers[port]], [role == "leader"] * 2)
        leader = next(port for port, role in roles.items() if role == "leader")
        down = next(member for member in members.members if port_of(member.endpoint) != leader)
        down.pause()
        try:
            client = self.client(f"127.0.0.1:{leader}")
            for i in range(10):
                client.put("k", str(i))
            wait_for(lambda: max(item["behind"] for item in items(leader, "peers")) >= 10, "the one that is behind")
        finally:
            down.resume()
        wait_for(lambda: max(item["behind"] for item in items(leader, "peers")) == 0, "it to have all")

    def test_upstreams(self):
        members = self.members(3)
        proxy = self.proxy(members.endpoints)

        def states():
            return {item["endpoint"].rpartition("/")[2]: item for item in items(proxy.port, "upstreams")}

        wait_for(lambda: all(item["connection"] == "ready" and item["healthy"] for item in states().values()), "all to be there")
        self.assertEqual(sorted(states()), sorted(endpoint.rpartition("/")[2] for endpoint in members.endpoints))
        wait_for(lambda: sum(item["leads"] for item in states().values()) == 1, "the leader")
        gone = members.members[0]
        gone.process.send_signal(signal.SIGKILL)
        wait_for(lambda: "refused" in states()[gone.endpoint.rpartition("/")[2]].get("last_error", "").lower(), "the one that has gone")


if __name__ == "__main__":
    support.main()
