#!/usr/bin/env tests/python
"""Large responses are streamed: their content, the memory they take, and what happens when a client or member stops halfway.

    large_responses_test.py [--proxy PROGRAM] [TEST]
"""

import contextlib
import http.client
import json
import random
import socket
import struct

import grpc

from tests.e2e import h2, support
from tests.e2e.auth_support import PASSWORD, AuthCase, basic
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import DELETE, RANGE, TXN, Answer, Kv, fields, message, one
from tests.lib.etcd_rest import b64, try_post

LIST = message(f1="/k/", f2="/k0")
LIST_IN_TXN = message(f2=message(f1=LIST))
REST_LIST = {"key": b64("/k/"), "range_end": b64("/k0")}
RANGE_STREAM = "/etcdserverpb.KV/RangeStream"
MB = 1_000_000
PROXIES = {"forwarding": ["--mirror-by-use=false"], "unmirrored": ["--mirror-by-use=false", "--mirror=other"], "mirror": ["--mirror=/k/"],
           "ordered namespace": ["--namespace=/tenant", "--experimental-serializable-ordering", "--mirror-by-use=false"]}


def port_of(server):
    return int(server.endpoint.rpartition(":")[2])


def metric(server, name, **labels):
    page = "/proxy/metrics" if isinstance(server, cluster.Proxy) else "/metrics"
    return support.total(support.metrics(port_of(server), page), name, **labels)


def pairs(kvs):
    return [(kv.key, kv.value) for kv in kvs]


def range_in(txn):
    return Answer(one(fields(one(txn.fields, 3)), 1))


class PausedCall:
    """A gRPC call whose client accepts 64 KiB of the response and then nothing more until finish()."""

    def __init__(self, case, server, path=RANGE, request=LIST):
        self.connection = h2.Connection(support.connect(port_of(server)))
        case.addCleanup(self.connection.sock.close)
        self.connection.send(h2.grpc_request(1, path, request))
        self.connection.read_until(h2.HEADERS)

    def finish(self):
        """The response message; None if it is truncated."""
        for stream in (0, 1):
            self.connection.send(h2.frame(h2.WINDOW_UPDATE, 0, stream, struct.pack(">I", 1 << 30)))
        body = bytearray()
        while (frame := self.connection.read())[0] != h2.HEADERS:
            body += frame[3] if frame[0] == h2.DATA else b""
        return Answer(bytes(body[5:])) if len(body) == 5 + int.from_bytes(body[1:5], "big") else None


class LargeResponses(AuthCase):
    def member(self, sizes, *flags):
        """A member with values of these sizes, both below /k/ and in the namespace."""
        members = cluster.EtcdCluster(1, self.scratch(), flags, kind=cluster.OURS).start()
        self.keep(member := members.members[0])
        self.fill(self.client(member.endpoint), sizes)
        return member

    def fill(self, client, sizes):
        values = random.Random(1)
        self.data = [(b"/k/%05d" % i, values.randbytes(size)) for i, size in enumerate(sizes)]
        batch = max(1, min(128, MB // max(sizes)))
        for prefix in (b"", b"/tenant"):
            for at in range(0, len(sizes), batch):
                client.call(TXN, message(f2=[message(f2=message(f1=prefix + key, f2=value)) for key, value in self.data[at:at + batch]]))

    def servers(self, member, *flags):
        servers = {"member": member, **{name: self.proxy([member.endpoint], *own, *flags) for name, own in PROXIES.items()}}
        wait_for(lambda: metric(servers["mirror"], "gatehouse_proxy_cache_serving"), "the mirror")
        return servers

    def paused_rest(self, server, headers=None):
        connection = http.client.HTTPConnection(server.endpoint, timeout=support.CALL_TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/kv/range", json.dumps(REST_LIST), headers or {})
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        return connection.getresponse()

    def assert_same(self, actual, expected):
        self.assertTrue(actual == expected, f"{len(actual)} items differ from the {len(expected)} expected")  # too large for a diff

    def assert_rest_list(self, body):
        self.assert_same([(kv["key"], kv.get("value", "")) for kv in body["kvs"]], [(b64(k), b64(v)) for k, v in self.data])

    def test_content_is_the_same_on_every_path(self):
        member = self.member([40_000 if i % 500 == 0 else i % 300 for i in range(2_200)])
        for name, server in self.servers(member).items():
            with self.subTest(name):
                client = self.client(server.endpoint)
                self.assert_same(pairs(client.call(RANGE, LIST).kvs), self.data)
                page = client.range("/k/", "/k0", limit=2_100, f5=2, f6=4)  # by value, descending
                self.assert_same(pairs(page.kvs), sorted(self.data, key=lambda pair: pair[1], reverse=True)[:2_100])
                self.assertEqual((page.more, page.count), (True, 2_200))
                self.assert_same(pairs(range_in(client.call(TXN, LIST_IN_TXN)).kvs), self.data)
                self.assert_rest_list(try_post(port_of(server), "/v3/kv/range", REST_LIST)[1])
                calls = [client.channel.unary_unary(RANGE).future(LIST, 20, compression=grpc.Compression.Gzip) for _ in range(3)]
                for call in calls:
                    self.assert_same(pairs(Answer(call.result()).kvs), self.data)
        deleted = client.call(DELETE, LIST + message(f3=True))
        self.assert_same(pairs(map(Kv, deleted.fields[3])), self.data)

    def test_identical_reads_do_not_need_the_budget(self):
        member = self.member([MB])
        client = self.client(self.proxy([member.endpoint], *PROXIES["unmirrored"], "--response-memory-bytes=1").endpoint)
        for call in [client.channel.unary_unary(RANGE).future(LIST, 20) for _ in range(8)]:
            self.assert_same(pairs(Answer(call.result()).kvs), self.data)

    def test_paused_readers_take_little_memory_and_delay_nobody(self):
        member = self.member([MB] * 16)
        for name, server in self.servers(member).items():
            with self.subTest(name):
                idle = cluster.memory(server, "RssAnon")
                calls = [PausedCall(self, server) for _ in range(20)]
                responses = [self.paused_rest(server) for _ in range(4)]
                self.client(server.endpoint).put("/small", "v")
                self.assert_same(pairs(calls[-1].finish().kvs), self.data)
                self.assertLess(cluster.memory(server, "RssAnon") - idle, 2 * MB * (len(calls) + len(responses)))

    def test_a_response_keeps_its_revision(self):
        member = self.member([2_000] * 2_100)
        calls = [PausedCall(self, server) for server in self.servers(member).values()]
        client = self.client(member.endpoint)
        revision = client.delete("/", "0").revision
        self.assertEqual(try_post(port_of(member), "/v3/kv/compaction", {"revision": revision, "physical": True})[0], 200)
        self.assertEqual(try_post(port_of(member), "/v3/maintenance/defragment")[0], 200)
        for call in calls:
            self.assert_same(pairs(call.finish().kvs), self.data)

    def test_stalled_readers_are_canceled(self):
        flag = "--response-stall-timeout=500ms"
        strict, patient = self.member([MB] * 8, flag), self.member([MB] * 8)
        servers = {**self.servers(patient, flag), "member": strict}
        calls = {name: (PausedCall(self, server), self.paused_rest(server)) for name, server in servers.items()}
        for name, (call, response) in calls.items():
            with self.subTest(name):
                self.wait_for_stalls(servers[name], 2)
                self.assertIsNone(call.finish())
                self.assertRaises((http.client.IncompleteRead, ConnectionError), response.read)
        for server in (strict, servers["mirror"]):
            before = metric(server, "gatehouse_limits_reached_total", limit="response_time")
            PausedCall(self, server, RANGE_STREAM)
            self.wait_for_stalls(server, before + 1)

    def wait_for_stalls(self, server, count):
        wait_for(lambda: metric(server, "gatehouse_limits_reached_total", limit="response_time") >= count, "stalled readers to be canceled")

    def test_a_half_closed_http1_client_gets_everything(self):
        response = self.paused_rest(self.member([MB] * 8))
        with contextlib.closing(socket.fromfd(response.fileno(), socket.AF_INET, socket.SOCK_STREAM)) as sock:
            sock.shutdown(socket.SHUT_WR)
        self.assert_rest_list(json.load(response))

    def test_large_sorts_take_turns_but_wait_for_no_reader(self):
        member = self.member([30] * 10_100, "--response-memory-bytes=1")
        sorted_in_txn = message(f2=message(f1=LIST + message(f5=1, f6=1)))
        holder = PausedCall(self, member, TXN, sorted_in_txn)
        client = self.client(member.endpoint)
        by_version = LIST + message(f3=1, f5=2, f6=1)
        sort_and_delete = sorted_in_txn + message(f2=message(f3=message(f1="/tenant", f2="/u", f3=True)))
        requests = [(RANGE, by_version), (TXN, sort_and_delete), *[(TXN, sorted_in_txn * 64)] * 254]
        sort, delete, *txns = [client.channel.unary_unary(path).future(request, 60) for path, request in requests]
        wait_for(lambda: metric(member, "gatehouse_response_memory_waiting") > 0, "a queue")
        client.put("small", "v", lease=client.grant(60))
        self.assertEqual(range_in(client.call(TXN, message(f2=message(f1=message(f1="s", f2="t"))))).count, 1)
        self.assertTrue(member.healthy())

        for txn in txns:
            txn.cancel()
        self.assertEqual(len(Answer(sort.result()).kvs), 1)
        self.assertEqual(len(fields(one(fields(fields(delete.result())[3][1]), 3))[3]), len(self.data))
        wait_for(lambda: metric(member, "gatehouse_response_memory_bytes") == 0, "the budget to be free")
        self.assert_same(pairs(range_in(holder.finish()).kvs), self.data)

    def test_permissions_apply(self):
        users = self.users()
        member = users.member
        tokens = {name: {"token": try_post(port_of(member), "/v3/auth/authenticate", {"name": name, "password": PASSWORD})[1]["token"]}
                  for name in ("app", "guest")}
        self.fill(self.client(member.endpoint, tokens["app"]), [MB])
        for name, server in self.servers(member, f"--user=root:{PASSWORD}").items():
            self.assert_same(pairs(self.client(server.endpoint, tokens["app"]).call(RANGE, LIST).kvs), self.data)
            with_password = self.paused_rest(server, basic("app"))
            self.assertIsNone(with_password.getheader("Content-Length"), f"{name} did not stream the response")
            self.assert_rest_list(json.load(with_password))
            for path, request in ((RANGE, LIST), (TXN, LIST_IN_TXN), (DELETE, LIST + message(f3=True))):
                with self.subTest(name, path=path), self.assertRaisesRegex(grpc.RpcError, "permission denied"):
                    self.client(server.endpoint, tokens["guest"]).call(path, request)


if __name__ == "__main__":
    support.main()
