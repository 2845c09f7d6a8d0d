#!/usr/bin/env tests/python
"""Unusual encodings get etcd 3.7's answers, and neither stop nor split a cluster that is shared with etcd 3.6 and 3.7.

    [GATEHOUSE_SEED=N] [ROUNDS=N] encodings_test.py [--member PROGRAM] [TEST]
"""

import functools
import importlib
import os
import random
import subprocess
import sys
import urllib.request

import grpc
from google.protobuf import json_format, symbol_database

from tests.cluster import support
from tests.cluster.odd_encodings import Encoder
from tests.cluster.support import Case
from tests.lib import cluster, etcd_grpc, seeds
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64

SEED = seeds.choose()
ROUNDS = int(os.environ.get("ROUNDS", "8"))
FLAGS = ["--unsafe-no-fsync", "--bcrypt-cost=4", "--strict-reconfig-check=false", "--election-timeout=1000"]
KEYS = [b"k%d" % i for i in range(8)]
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
# These differ between two clusters.
LOCAL_FIELDS = {"clusterId", "memberId", "raftTerm", "token"}
# Unknown fields that etcd copies into the log: a group that contains a key, deep groups, a long tag and a long length.
UNKNOWN_FIELDS = [bytes.fromhex(each) for each in ("7b0a017a7c", "7b" * 5000 + "7c" * 5000, "f8808080800001", "7a808080808000")]
# Only for 3.6: deeper groups, a group with another end, field 0 in a group, 65 bits, and tags above 32 bits.
UNKNOWN_FIELDS_36 = [bytes.fromhex(each) for each in ("7b" * 200_000 + "7c" * 200_000, "7b74", "7b00007c", "78ffffffffffffffffff02",
                                                      "f8808080800101", "888080801009", "8a80808010017a", "9280808010017a")]


@functools.cache
def methods():
    names = ("auth", "kv", "rpc", "v3lock", "v3election")
    subprocess.run(["protoc", f"-I{cluster.ROOT}", f"--python_out={support.WORK}", *(f"proto/{name}.proto" for name in names)],
                   check=True)
    sys.path.insert(0, str(support.WORK))
    files = [importlib.import_module(f"proto.{name}_pb2").DESCRIPTOR for name in names]
    return {method.name: method for file in files for service in file.services_by_name.values() for method in service.methods}


def comparable(value):
    if isinstance(value, dict):
        return {name: comparable(each) for name, each in value.items() if name not in LOCAL_FIELDS}
    return [comparable(each) for each in value] if isinstance(value, list) else value


def send(client, name, request):
    """The response as a dictionary, or the error as text. Logs the client in if the response has a token."""
    method = methods()[name]
    try:
        answer = client.channel.unary_unary(f"/{method.containing_service.full_name}/{name}")(
            request, timeout=etcd_grpc.TIMEOUT_S, metadata=client.metadata)
    except grpc.RpcError as error:
        return f"{error.code().name}: {'malformed' if 'unmarshal' in error.details() else error.details()}"
    response = symbol_database.Default().GetSymbol(method.output_type.full_name).FromString(answer)
    if name == "Authenticate":
        client.metadata = [("token", response.token)]
    return comparable(json_format.MessageToDict(response))


def unless_timed_out(call, *arguments, **options):
    """The result of the call, or None if the server reports a timeout, which leaves the outcome open."""
    try:
        return call(*arguments, **options)
    except grpc.RpcError as error:
        if error.details() != "etcdserver: request timed out":
            raise
        return None


class Encodings(Case):
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.draw = random.Random(SEED)

    def connect(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def start(self, *kinds):
        """A cluster, whose first member gets the requests, and a separate etcd 3.7 that gets the same bytes."""
        self.group = self.members_of([cluster.server_binary(kind) for kind in kinds], FLAGS, start=False)
        if kinds[0] == cluster.OURS:
            self.group[0].argv.append("--enable-v2")
        self.group.start()
        self.direct = [self.connect(member) for member in self.group]
        self.client = self.connect(self.group[0])
        self.reference = self.connect(self.members_of([support.stock_37()], FLAGS)[0])

    def encode(self, method, values, rate=0.3, malformed=False):
        return Encoder(self.draw, rate, malformed).encode(methods()[method].input_type, values)

    def compare(self, method, request):
        answer = send(self.client, method, request)
        self.assertEqual(answer, send(self.reference, method, request), f"GATEHOUSE_SEED={SEED}: {method} {request.hex()}")
        return answer

    def both(self, method, **values):
        if self.draw.random() < 0.15:
            answer = self.compare(method, self.encode(method, values, malformed=True))
            if answer != "INTERNAL: malformed":
                return answer
        return self.compare(method, self.encode(method, values, self.draw.choice([0.05, 0.3, 0.6])))

    def assert_members_agree(self, method, **values):
        first, *others = [send(client, method, self.encode(method, values, rate=0)) for client in self.direct]
        for member in self.group:
            member.check_alive()
        self.assertIsInstance(first, dict)
        for other in others:
            self.assertEqual(other, first, f"GATEHOUSE_SEED={SEED}: {method}")

    def some(self, **values):
        return {name: value for name, value in values.items() if self.draw.random() < 0.3}

    # Without open-ended deletes, which trigger an etcd bug in docs/install.md.
    def operation(self, lease, depth=0):
        """The method, its field in a RequestOp, and the request."""
        draw = self.draw
        keys = {"key": draw.choice(KEYS), **self.some(range_end=draw.choice(KEYS))}
        kind = draw.randrange(6 if depth < 3 else 4)
        if kind < 2:
            return "Put", "request_put", {"key": keys["key"], **self.some(value=draw.randbytes(3), lease=lease, prev_kv=1)}
        if kind == 2:
            return "DeleteRange", "request_delete_range", keys | self.some(prev_kv=1)
        if kind == 3:
            return "Range", "request_range", keys | self.some(limit=2, sort_order=2, count_only=1)
        operand = draw.choice([{}, {"version": 1}, {"create_revision": 0}, {"mod_revision": 9}, {"value": b""}, {"lease": lease}])
        txn = {"compare": [keys | operand | {"result": draw.randrange(5), "target": draw.randrange(6)}]}
        for branch in ("success", "failure"):
            txn[branch] = [dict([self.operation(lease, depth + 1)[1:]]) for _ in range(draw.randrange(3))]
        return "Txn", "request_txn", txn

    def use_keys(self, lease, count):
        for _ in range(count):
            method, _, values = self.operation(lease)
            self.both(method, **values)

    def write_and_read(self, **read):
        """If such a read fails in the log, etcd 3.6 still performs the write."""
        put, get = {"request_put": {"key": b"k4"}}, {"request_range": read}
        self.both("Txn", success=[put, get])
        self.both("Txn", success=[put], failure=[get])

    def use_keys_and_locks(self, lease):
        self.both("LeaseGrant", TTL=600, ID=lease)
        self.use_keys(lease, 30)
        for revision in (-5, 1, 1 << 40):
            self.write_and_read(key=b"k4", revision=revision)
        self.both("Lock", name=b"lock", lease=lease)
        self.both("Unlock", key=b"lock/%x" % lease)
        elected = self.both("Campaign", name=b"vote", lease=lease, **self.some(value=b"a"))
        leader = {"name": b"vote", "key": b"vote/%x" % lease, "rev": int(elected["leader"]["rev"]), "lease": lease}
        self.both("Proclaim", leader=leader, **self.some(value=b"b"))
        self.both("Resign", leader=leader)
        self.both("LeaseRevoke", ID=lease)
        return int(self.both("Range", **EVERYTHING)["header"]["revision"])

    def use_auth(self):
        for name in (b"root", b"app"):
            self.both("UserAdd", name=name, password=b"old", **self.some(options={}))
            self.both("UserChangePassword", name=name, password=b"pw")
            self.both("RoleAdd", name=name)
            self.both("UserGrantRole", user=name, role=name)
        for permission in ({"key": b"k0"}, {"key": b"k1"}, {"key": b"k3", "range_end": b"k7"}):
            self.both("RoleGrantPermission", name=b"app", perm=permission | {"permType": self.draw.choice([0, 1, 2, 2, 2, 7])})
        self.both("RoleRevokePermission", role=b"app", key=b"k0")
        self.assert_members_agree("RoleGet", role=b"app")
        self.both("LeaseGrant", TTL=600, ID=1)
        self.use_keys(1, 5)
        self.both("AuthEnable")
        self.both("Authenticate", name=b"app", password=b"pw")
        self.use_keys(1, 15)
        self.write_and_read(key=b"denied")
        self.both("LeaseLeases")
        self.both("LeaseRevoke", ID=1)
        self.both("UserGet", name=b"app")
        self.both("RoleGet", role=b"app")
        self.both("Authenticate", name=b"root", password=b"pw")
        for method in ("UserList", "RoleList", "AuthStatus", "AuthDisable"):
            self.both(method)
        self.client.metadata = self.reference.metadata = []
        for name in (b"root", b"app"):
            self.both("UserRevokeRole", name=name, role=name)
            self.both("UserDelete", name=name)
            self.both("RoleDelete", role=name)
        self.assert_members_agree("AuthStatus")

    def use_alarms(self):
        alarm = {"memberID": 5, "alarm": self.draw.choice([0, 1, 1, 9, -1])}
        self.both("Alarm", action=1, **alarm)
        self.assert_members_agree("Alarm")
        self.use_keys(0, 5)
        self.both("Alarm", action=2, **alarm)
        send(self.client, "Alarm", self.encode("Alarm", {"action": 7}))

    def change_membership(self):
        def change(method, **values):
            return send(self.client, method, self.encode(method, values))
        address = b"127.0.0.1:%d" % cluster.free_port()
        learner = int(change("MemberAdd", peerURLs=[b"http://" + address], isLearner=1)["member"]["ID"])
        for pattern in (b"http://%zz@*", b"http://a b@*", b"http://*#%", b"http://%41*", b"http://[x]:1", b"unix://a b", b"unix:/%"):
            urls = [pattern.replace(b"*", address)]
            self.assertIn("URLs are invalid", self.both("MemberAdd", peerURLs=urls, isLearner=1))
            self.assertIn("URLs are invalid", change("MemberUpdate", ID=learner, peerURLs=urls))
        self.assertIn("FAILED_PRECONDITION", change("MemberPromote", ID=learner))
        urls = [b"http://a%41@" + address, b"http://[::1%%25lo]:%d" % cluster.free_port(), b"unix://peer:1"]
        self.assertIsInstance(change("MemberUpdate", ID=learner, peerURLs=urls), dict)
        self.assert_members_agree("Range", **EVERYTHING)
        self.assertIsInstance(change("MemberRemove", ID=learner), dict)

    def use_gateways(self):
        rest = Rest(self.group[0])
        self.addCleanup(rest.close)
        for key in KEYS:
            self.client.put(key, "v")
        one = {"key": b64("k0"), "range_end": ""}
        rest("/v3/kv/deleterange", one)
        rest("/v3/kv/txn", {"compare": [one], "success": [{"request_delete_range": one}]})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for verb, path in (("PUT", "a?value="), ("PUT", "b?value=1&ttl=600"), ("DELETE", "a")):
            opener.open(urllib.request.Request(f"{self.group[0].client_url}/v2/keys/{path}", method=verb), timeout=15).close()

    def nest_deeply(self):
        for depth in (49, 50, 127, 6000):
            txn = etcd_grpc.message(f2=etcd_grpc.message(f3=etcd_grpc.message(f1="k1", f2="")))
            for _ in range(depth - 1):
                txn = etcd_grpc.message(f2=etcd_grpc.message(f4=txn))
            try:
                self.client.call(etcd_grpc.TXN, txn)
            except grpc.RpcError as error:
                self.assertGreater(depth, 50, error)
        send(self.client, "Put", etcd_grpc.message(f1="k1") + b"\x7b" * 20_000 + b"\x7c" * 20_000)

    def test_through_our_member_of_a_mixed_cluster(self):
        self.start(cluster.OURS, cluster.ETCD_36, cluster.ETCD_37)
        for lease in range(100, 100 + ROUNDS):
            revision = self.use_keys_and_locks(lease)
            self.use_auth()
            self.use_alarms()
            self.assert_members_agree("Range", **EVERYTHING)
            self.group.assert_same()
            self.both("Compact", revision=revision, physical=1)
        self.both("Downgrade", action=1, version=b"none")
        self.change_membership()
        self.use_gateways()
        self.nest_deeply()
        self.assert_members_agree("Range", **EVERYTHING)
        self.group.assert_same()

    def through_etcd(self, kind, unknown_fields, max_depth):
        self.group = self.members_of([cluster.server_binary(kind), support.MEMBER_BINARY()], [*FLAGS, "--max-txn-ops=100000"])
        self.direct = [self.connect(member) for member in self.group]
        etcd, message = self.direct[0], etcd_grpc.message

        def accepted(method, request):
            self.assertIsInstance(send(etcd, method, request), dict, f"{method} {request[:60].hex()}")
        accepted("UserAdd", message(f1="root", f2="pw"))
        accepted("UserGrantRole", message(f1="root", f2="root"))
        accepted("AuthEnable", b"")
        for client in self.direct:
            send(client, "Authenticate", message(f1="root", f2="pw"))
        for depth in (50, 51, 128, max_depth):
            txn = message(f2=message(f2=message(f1="deep", f2=str(depth))))
            for _ in range(depth - 1):
                txn = message(f2=message(f4=txn))
            # etcd 3.6 needs seconds of CPU time for the deepest one, and still applies it after its own 7-second timeout.
            unless_timed_out(etcd.call, etcd_grpc.TXN, txn, timeout_s=120)
            stored = wait_for(lambda: unless_timed_out(etcd.value, "deep", timeout_s=120), "etcd to apply the Txn", timeout_s=120)
            self.assertEqual([stored, self.direct[1].value("deep")], [b"%d" % depth] * 2)
        for lease, unknown in enumerate(unknown_fields, 1):
            for method, request in (
                    ("LeaseGrant", message(f1=600, f2=lease)), ("Put", message(f1="a", f3=lease)), ("Put", message(f1="b")),
                    ("DeleteRange", message(f1="b")), ("LeaseRevoke", message(f1=lease)), ("RoleAdd", message(f1=f"r{lease}")),
                    ("Txn", message(f1=message(f1=1, f3="c", f4=1), f3=message(f2=message(f1="c") + unknown) + unknown)),
                    ("RoleGrantPermission", message(f1=f"r{lease}", f2=message(f1=2, f2="a") + unknown))):
                accepted(method, request + unknown)
                self.assert_members_agree("Range", **EVERYTHING)
        if kind == cluster.ETCD_36:
            accepted("RoleAdd", message(f1=b"\xff"))
            accepted("UserGrantRole", message(f1="root", f2=b"\xff"))
        for _ in range(30 * ROUNDS):
            method, _, values = self.operation(0)
            send(etcd, method, self.encode(method, values, self.draw.choice([0, 0.05, 0.3])) + self.draw.choice(UNKNOWN_FIELDS))
        accepted("AuthDisable", b"")
        for client in self.direct:
            client.metadata = []
        self.assert_members_agree("AuthStatus")
        for lease, unknown in enumerate(unknown_fields, 100):
            accepted("LeaseGrant", message(f1=600, f2=lease))
            accepted("Put", message(f1="a", f3=lease))
            accepted("LeaseRevoke", message(f1=lease) + unknown)
            self.assert_members_agree("Range", **EVERYTHING)
        self.group.assert_same()
        self.group[1].stop()
        self.group[1].start()
        self.group.assert_same()

    def test_through_etcd_36_of_a_mixed_cluster(self):
        self.through_etcd(cluster.ETCD_36, UNKNOWN_FIELDS + UNKNOWN_FIELDS_36, max_depth=6000)

    def test_through_etcd_37_of_a_mixed_cluster(self):
        self.through_etcd(cluster.ETCD_37, UNKNOWN_FIELDS, max_depth=4000)

    def through_proxy(self, kind, *flags):
        self.start(kind)
        # Keys on both sides of the namespace; the reference only has to be at the same revision.
        outside = [b"a", b"outside"] if "--namespace=n/" in flags else []
        for key in outside:
            self.client.put(key, "private")
        if outside:
            self.reference.put("a", "")
            self.reference.delete("a")
        proxy = self.enterContext(cluster.Proxy([self.group[0].endpoint], support.MEMBER_BINARY().with_name("gatehouse-proxy"),
                                                flags=flags))
        self.client = self.connect(proxy)
        stale = [("x-gatehouse-max-staleness", "1s")]
        wait_for(lambda: self.client.range("k", metadata=stale).metadata.get("x-gatehouse-source") == "mirror", "the mirror")
        for lease in range(100, 100 + ROUNDS // 2):
            self.both("Compact", revision=self.use_keys_and_locks(lease))
        if outside:
            pairs = self.direct[0].range(b"\0", b"\0").kvs
            self.assertEqual([(kv.key, kv.version) for kv in pairs if not kv.key.startswith(b"n/")], [(key, 1) for key in outside])
        else:
            self.use_auth()

    def test_through_a_namespace_in_front_of_etcd_36(self):
        self.through_proxy(cluster.ETCD_36, "--namespace=n/", "--mirror=k")

    def test_through_a_mirror(self):
        self.through_proxy(cluster.OURS, "--mirror=k")


if __name__ == "__main__":
    print(f"GATEHOUSE_SEED={SEED}", flush=True)
    support.main()
