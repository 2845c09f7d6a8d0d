#!/usr/bin/env tests/python
"""Every RPC, by everybody, on every road: what etcd 3.7 lets pass passes here, and what it refuses is refused in its words.

    auth_matrix_test.py [--member KIND] [--proxy PROGRAM] [--show]

The RPCs are those of the .proto files: one without a case below is a failure. --show prints all answers.
"""

import argparse
import base64
import http.client
import importlib
import json
import pathlib
import random
import subprocess
import sys
import tempfile
import time

import grpc
from google.protobuf import json_format

from tests.lib import cluster, seeds

FLAGS = ["--bcrypt-cost=4", "--unsafe-no-fsync"]
ANSWER_S = 10.0
WAIT_S = 0.7  # for what has nothing to say
CACHED_S = 1.0  # for which a mirror may answer serializable reads as before `auth enable` (docs/reference/security.md)
# In this order: whatever root makes is there for the others.
CALLERS = ("root", "admin", "writer", "reader", "guest", "stranger", "nobody")


def filled(value, caller):
    """A case as `caller` sends it, with bytes as JSON has them."""
    if isinstance(value, dict):
        return {name: filled(each, caller) for name, each in value.items()}
    if isinstance(value, list):
        return [filled(each, caller) for each in value]
    if not isinstance(value, str):
        return value
    text = value.replace("{caller}", caller)
    return base64.b64encode(text[1:].encode()).decode() if text.startswith("@") else text


READ = {"key": "@a", "range_end": "@c"}  # the reader's; the writer writes [w,x)
OTHERS = {"key": "@z"}
PUT = {"key": "@w1", "value": "@v"}


def request(**operation):
    return {f"request_{kind}": body for kind, body in operation.items()}


# The path below /v3, and requests. A text that begins with @ stands for bytes. A path of None: REST does not have it.
CASES = {
    "KV.Range": ("kv/range", [READ, OTHERS, {"key": "@a", "range_end": "@\0"}, {**OTHERS, "count_only": True},
                              {"key": "@b", "range_end": "@a"}, {**READ, "serializable": True}, {**OTHERS, "revision": 99999}]),
    "KV.RangeStream": (None, [READ, OTHERS]),
    "KV.Put": ("kv/put", [PUT, {**PUT, "prev_kv": True}, {**OTHERS, "value": "@v"}, {**PUT, "lease": 10}, {**PUT, "lease": 12},
                          {**PUT, "lease": 999}]),
    "KV.DeleteRange": ("kv/deleterange", [{"key": "@w7"}, {"key": "@w7", "prev_kv": True}, {"key": "@zz"},
                                          {"key": "@w5", "range_end": "@w6"}, {"key": "@x", "range_end": "@w"}]),
    "KV.Txn": ("kv/txn", [
        {}, {"success": [request(range=READ)]}, {"success": [request(range=OTHERS)]}, {"failure": [request(put=PUT)]},
        {"compare": [{"key": "@a", "target": "VERSION", "version": 1}], "success": [request(put=PUT)]},
        {"compare": [{"key": "@z", "target": "VERSION", "version": 1}]},
        {"success": [request(txn={"failure": [request(txn={"success": [request(range=OTHERS)]})]})]},
        {"success": [request(delete_range={"key": "@w8", "prev_kv": True})]},
        {"success": [request(put={**PUT, "lease": 10})]}]),
    "KV.Compact": ("kv/compaction", [{"revision": 99999}, {"revision": 1}]),
    "Watch.Watch": ("watch", [{"create_request": READ}, {"create_request": OTHERS},
                              {"create_request": {"key": "@a", "start_revision": -1}},
                              {"create_request": {"key": "@k"}}, {"create_request": {"key": "@k", "range_end": "@\0"}}]),
    "Lease.LeaseGrant": ("lease/grant", [{"TTL": 100}, {"TTL": 100, "ID": 10}]),
    "Lease.LeaseRevoke": ("lease/revoke", [{"ID": 999}, {"ID": 13}, {"ID": 10}, {"ID": 12}]),
    "Lease.LeaseKeepAlive": ("lease/keepalive", [{"ID": 999}, {"ID": 11}]),
    "Lease.LeaseTimeToLive": ("lease/timetolive", [{"ID": 11}, {"ID": 11, "keys": True}, {"ID": 999, "keys": True}]),
    "Lease.LeaseLeases": ("lease/leases", [{}]),
    "Cluster.MemberList": ("cluster/member/list", [{}]),
    "Cluster.MemberAdd": ("cluster/member/add", [{"peerURLs": ["bad"]}, {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True}]),
    "Cluster.MemberRemove": ("cluster/member/remove", [{"ID": 1}]),
    "Cluster.MemberUpdate": ("cluster/member/update", [{"ID": 1, "peerURLs": ["http://127.0.0.1:1"]}]),
    "Cluster.MemberPromote": ("cluster/member/promote", [{"ID": 1}]),
    "Maintenance.Alarm": ("maintenance/alarm", [{}, {"action": "DEACTIVATE", "alarm": "NOSPACE"}]),
    "Maintenance.Status": ("maintenance/status", [{}]),
    "Maintenance.Defragment": ("maintenance/defragment", [{}]),
    "Maintenance.Hash": ("maintenance/hash", [{}]),
    "Maintenance.HashKV": ("maintenance/hashkv", [{}, {"revision": 99999}]),
    "Maintenance.Snapshot": ("maintenance/snapshot", [{}]),
    "Maintenance.MoveLeader": ("maintenance/transfer-leadership", [{"targetID": 1}]),
    "Maintenance.Downgrade": ("maintenance/downgrade", [{"action": "VALIDATE", "version": "x"}]),
    "Auth.AuthStatus": ("auth/status", [{}]),
    "Auth.Authenticate": ("auth/authenticate", [{"name": "reader", "password": "pass"}, {"name": "reader", "password": "no"},
                                                {"name": "cert"}, {"name": "who", "password": "pass"}]),
    "Auth.UserAdd": ("auth/user/add", [{"name": "new-{caller}", "password": "p"}, {"name": "reader", "password": "p"}, {},
                                       {"name": "long", "password": "x" * 73}, {"name": "cn-{caller}", "options": {"no_password": True}}]),
    "Auth.UserGet": ("auth/user/get", [{"name": "reader"}, {"name": "root"}, {"name": "who"}, {}]),
    "Auth.UserList": ("auth/user/list", [{}]),
    "Auth.UserChangePassword": ("auth/user/changepw", [{"name": "other", "password": "p2"}, {"name": "who", "password": "p"}]),
    "Auth.UserGrantRole": ("auth/user/grant", [{"user": "other", "role": "r"}, {"user": "other", "role": "nope"}, {"user": "who", "role": "r"}]),
    "Auth.UserRevokeRole": ("auth/user/revoke", [{"name": "other", "role": "r"}, {"name": "other", "role": "r"}, {"name": "root", "role": "root"}]),
    "Auth.UserDelete": ("auth/user/delete", [{"name": "new-{caller}"}, {"name": "who"}, {"name": "root"}]),
    "Auth.RoleAdd": ("auth/role/add", [{"name": "role-{caller}"}, {"name": "r"}, {}]),
    "Auth.RoleGet": ("auth/role/get", [{"role": "r"}, {"role": "w"}, {"role": "root"}, {"role": "nope"}]),
    "Auth.RoleList": ("auth/role/list", [{}]),
    "Auth.RoleGrantPermission": ("auth/role/grant", [
        {"name": "extra", "perm": {"permType": "WRITE", "key": "@q", "range_end": "@r"}}, {"name": "extra"},
        {"name": "extra", "perm": {"key": "@b", "range_end": "@a"}}, {"name": "nope", "perm": {"key": "@b"}}]),
    "Auth.RoleRevokePermission": ("auth/role/revoke", [{"role": "extra", "key": "@q", "range_end": "@r"},
                                                       {"role": "extra", "key": "@q"}, {"role": "nope", "key": "@q"}]),
    "Auth.RoleDelete": ("auth/role/delete", [{"role": "role-{caller}"}, {"role": "nope"}, {"role": "root"}]),
    "Auth.AuthEnable": ("auth/enable", [{}]),
    "Lock.Lock": ("lock/lock", [{"name": "@w-lock-{caller}"}]),
    "Lock.Unlock": ("lock/unlock", [{"key": "@w-lock"}]),
    "Election.Campaign": ("election/campaign", [{"name": "@w-election-{caller}", "value": "@v"}]),
    "Election.Leader": ("election/leader", [{"name": "@a-election"}]),
    "Election.Observe": ("election/observe", [{"name": "@a-election"}]),
    "Election.Proclaim": ("election/proclaim", [{"leader": {"name": "@w", "key": "@w-none", "rev": 5, "lease": 5}}]),
    "Election.Resign": ("election/resign", [{"leader": {"name": "@w", "key": "@w-none", "rev": 5, "lease": 5}}]),
    # The last, for it lets everybody in.
    "Auth.AuthDisable": ("auth/disable", [{}]),
}
# What each says of itself, and not of who may see it.
UNLIKE = {"header", "ID", "member_id", "leader", "version", "dbSize", "dbSizeInUse", "raftIndex", "raftTerm", "raftAppliedIndex", "hash",
          "storageVersion", "dbSizeQuota", "downgradeInfo", "members", "member", "token", "TTL", "blob", "remaining_bytes",
          "compact_revision", "grantedTTL", "hash_revision", "lease", "leases", "create_revision", "mod_revision", "rev",
          "authRevision"}


class Protocol:
    """The .proto files as Python's protobuf has them."""

    def __init__(self, directory):
        files = [f"proto/{name}.proto" for name in ("auth", "kv", "rpc", "v3lock", "v3election")]
        subprocess.run(["protoc", f"--proto_path={cluster.ROOT}", f"--python_out={directory}", *files], check=True)
        sys.path.insert(0, str(directory))
        self.methods = {}
        for name in ("rpc", "v3lock", "v3election"):
            module = importlib.import_module(f"proto.{name}_pb2")
            for service in module.DESCRIPTOR.services_by_name.values():
                for method in service.methods:
                    self.methods[f"{service.name}.{method.name}"] = method

    def classes(self, name):
        method = self.methods[name]
        return method.input_type._concrete_class, method.output_type._concrete_class  # pylint: disable=protected-access


def tidy(value):
    """An answer without what differs from one cluster to the next."""
    if isinstance(value, dict):
        return {k: tidy(v) for k, v in value.items() if k not in UNLIKE}
    return [tidy(each) for each in value] if isinstance(value, list) else value


class Grpc:
    def __init__(self, protocol, endpoint):
        self.protocol = protocol
        self.channel = grpc.insecure_channel(endpoint, options=[("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)])

    def __call__(self, name, body, token=None):
        began = time.monotonic()
        method = self.protocol.methods[name]
        asked, answered = self.protocol.classes(name)
        message = json_format.ParseDict(body, asked())
        path = f"/{method.containing_service.full_name}/{method.name}"
        metadata = [("token", token)] if token else []
        streams = name in ("Watch.Watch", "Lease.LeaseKeepAlive")
        streamed = streams or name in ("KV.RangeStream", "Maintenance.Snapshot", "Election.Observe")
        waits = name == "Election.Observe"
        try:
            if streams:
                answers = self.channel.stream_stream(path, asked.SerializeToString, answered.FromString)(
                    iter([message]), timeout=ANSWER_S, metadata=metadata)
            elif streamed:
                answers = self.channel.unary_stream(path, asked.SerializeToString, answered.FromString)(
                    message, timeout=WAIT_S if waits else ANSWER_S, metadata=metadata)
            else:
                answers = iter([self.channel.unary_unary(path, asked.SerializeToString, answered.FromString)(
                    message, timeout=ANSWER_S, metadata=metadata)])
            first = next(answers, None)
            if streamed:
                answers.cancel()
            if first is None:
                return "OK, and no message"
            return json_format.MessageToDict(first, preserving_proto_field_name=True)
        except grpc.RpcError as error:
            # When etcd's timer for the deadline fires before the client's, it resets the stream.
            if error.code() == grpc.StatusCode.CANCELLED and time.monotonic() - began >= WAIT_S:
                return "DEADLINE_EXCEEDED"
            late = error.code() == grpc.StatusCode.DEADLINE_EXCEEDED  # the words are those of whose clock is ahead
            return error.code().name + ("" if late else f": {error.details()}")

    def close(self):
        self.channel.close()


class Rest:
    def __init__(self, _, endpoint):
        self.endpoint = endpoint

    def __call__(self, name, body, token=None):
        path = CASES[name][0]
        if path is None:
            return "no route"
        waits = name == "Election.Observe"
        connection = http.client.HTTPConnection(self.endpoint, timeout=WAIT_S if waits else ANSWER_S)
        try:
            connection.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token} if token else {})
            answer = connection.getresponse()
            if name in ("Watch.Watch", "Maintenance.Snapshot", "Election.Observe", "Lease.LeaseKeepAlive"):
                text = answer.readline()
            else:
                text = answer.read()
            if not text:
                return f"{answer.status}, and no message"
            try:
                said = json.loads(text)
            except ValueError:
                return f"{answer.status}: {text.decode(errors='replace').strip()}"
            error = said.get("error")
            if isinstance(error, dict):
                return f"{answer.status} {error.get('code', error.get('grpc_code'))}: {error.get('message')}"
            if answer.status != 200:
                return f"{answer.status} {said.get('code')}: {said.get('message')}"
            return said.get("result", said)
        except TimeoutError:
            return "DEADLINE_EXCEEDED"
        except http.client.RemoteDisconnected:
            return "no answer"
        finally:
            connection.close()

    def close(self):
        pass


def prepare(call):
    def must(rpc, **body):
        answer = call(rpc, filled(body, ""))
        assert not isinstance(answer, str), (rpc, body, answer)

    for key in ("a", "b", "c", "w1", "w5", "z", "z2"):
        must("KV.Put", key=f"@{key}", value="@v")
    for lease in (10, 11, 12, 13):
        must("Lease.LeaseGrant", TTL=1000, ID=lease)
    for key, lease in (("z3", 10), ("a1", 11), ("w9", 12)):
        must("KV.Put", key=f"@{key}", value="@v", lease=lease)
    for role, kind, key, end in (("r", "READ", "a", "c"), ("w", "WRITE", "w", "x"), ("extra", "READ", "e", "f")):
        must("Auth.RoleAdd", name=role)
        must("Auth.RoleGrantPermission", name=role, perm={"permType": kind, "key": f"@{key}", "range_end": f"@{end}"})
    must("Auth.RoleGrantPermission", name="r", perm={"key": "@k"})
    for user, role in (("root", "root"), ("admin", "root"), ("writer", "w"), ("reader", "r"), ("guest", None), ("other", None)):
        must("Auth.UserAdd", name=user, password="pass")
        if role:
            must("Auth.UserGrantRole", user=user, role=role)
    must("Auth.UserAdd", name="cert", options={"no_password": True})
    must("Auth.AuthEnable")


def answers(protocol, member, endpoint, road):
    """{(caller, RPC, request): answer}, on a fresh cluster."""
    direct = Grpc(protocol, member)
    prepare(direct)
    if endpoint != member:
        time.sleep(CACHED_S)
    tokens = {}
    for caller in CALLERS[:-2]:
        tokens[caller] = direct("Auth.Authenticate", {"name": caller, "password": "pass"})["token"]
    tokens["stranger"] = "AbcdEfghIjklMnop.1"
    call = road(protocol, endpoint)
    found = {}
    for name, (_, bodies) in CASES.items():
        for caller in reversed(CALLERS) if name in ("Lease.LeaseRevoke", "Auth.AuthDisable") else CALLERS:
            for body in bodies:
                answer = tidy(call(name, filled(body, caller), tokens.get(caller)))
                if name.startswith(("Lock.", "Election.")) and not isinstance(answer, str):
                    answer = "OK"  # and a key with the lease's number
                if name == "Cluster.MemberAdd" and isinstance(answer, str):
                    # An id is made of the URLs and the second, so the clock decides which of the two is found taken.
                    answer = answer.replace("member ID already exist", "Peer URLs already exists")
                found[caller, name, json.dumps(body)] = answer
    call.close()
    direct.close()
    return found


def odd_ranges(protocol, members, seed):
    """Random permissions, and reads of random ranges, empty and inverted ones among them: whether those are allowed decides
    what else a transaction does, so that members of both kinds must agree. The number of answers that differ."""
    chance = random.Random(seed)
    calls = [Grpc(protocol, member) for member in members]

    def both(name, body, tokens=(None, None)):
        return [call(name, filled(body, ""), token) for call, token in zip(calls, tokens, strict=True)]

    def some():
        return chance.choice(["@", "@\0", *(f"@{a}{b}" for a in "abcdef" for b in ("", "\0", "m"))])

    differ = 0
    root = [answer["token"] for answer in both("Auth.Authenticate", {"name": "root", "password": "pass"})]
    for number in range(8):
        user = f"odd{number}"
        both("Auth.UserAdd", {"name": user, "password": "pass"}, root)
        for role in chance.sample("uvxyz", chance.randint(1, 3)):
            both("Auth.RoleAdd", {"name": role}, root)
            for _ in range(chance.randint(1, 9)):
                permission = {"permType": chance.choice(["READ", "READWRITE", "WRITE"]), "key": some(), "range_end": some()}
                both("Auth.RoleGrantPermission", {"name": role, "perm": permission}, root)
            both("Auth.UserGrantRole", {"user": user, "role": role}, root)
        tokens = [answer["token"] for answer in both("Auth.Authenticate", {"name": user, "password": "pass"})]
        for _ in range(150):
            body = {"key": some(), "range_end": some()}
            theirs, ours = map(tidy, both("KV.Range", {**body, "count_only": True}, tokens))
            if theirs != ours:
                differ += 1
                print(f"odd ranges, seed {seed}: {user} reads {body}\n    etcd: {theirs}\n    ours: {ours}")
    for call in calls:
        call.close()
    return differ


# (road, RPC, theirs, ours) that differ, and why that is right; "" stands for all of them.
KNOWN = (
)


def is_known(road, name, theirs, ours):
    return any(road.startswith(known[0]) and name.startswith(known[1]) and known[2] in str(theirs) and known[3] in str(ours)
               for known in KNOWN)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", default=cluster.OURS)
    parser.add_argument("--proxy")
    parser.add_argument("--show", action="store_true")
    parser.add_argument("--seed", type=int, default=seeds.choose())
    options = parser.parse_args()
    failures = 0
    with tempfile.TemporaryDirectory(prefix="gatehouse-auth-matrix-") as directory:
        work = pathlib.Path(directory)
        protocol = Protocol(work)
        forgotten = set(protocol.methods) - set(CASES)
        assert not forgotten, f"no case for {', '.join(sorted(forgotten))}"
        with (cluster.EtcdCluster(1, work / "odd-etcd", FLAGS, kind=cluster.ETCD_37) as etcd,
              cluster.EtcdCluster(1, work / "odd", FLAGS, kind=options.member) as member):
            for endpoint in (etcd.endpoints[0], member.endpoints[0]):
                direct = Grpc(protocol, endpoint)
                prepare(direct)
                direct.close()
            failures += odd_ranges(protocol, [etcd.endpoints[0], member.endpoints[0]], options.seed)
        print(f"odd ranges: --seed={options.seed}", flush=True)
        for road in (Grpc, Rest):
            with cluster.EtcdCluster(1, work / f"etcd-{road.__name__}", FLAGS, kind=cluster.ETCD_37) as etcd:
                theirs = answers(protocol, etcd.endpoints[0], etcd.endpoints[0], road)
            for behind in (None, []) + (["--mirror=*", "--user=root:pass"],) if options.proxy else (None,):
                name = road.__name__ + ("" if behind is None else " by proxy" + (" with a mirror" if behind else ""))
                with cluster.EtcdCluster(1, work / name.replace(" ", "-"), FLAGS, kind=options.member) as member:
                    endpoint = member.endpoints[0]
                    if behind is None:
                        ours = answers(protocol, endpoint, endpoint, road)
                    else:
                        with cluster.Proxy(member.endpoints, options.proxy, flags=behind) as proxy:
                            ours = answers(protocol, endpoint, proxy.endpoint, road)
                for (caller, rpc, body), answer in theirs.items():
                    same = answer == ours[caller, rpc, body]
                    if options.show or not (same or is_known(name, rpc, answer, ours[caller, rpc, body])):
                        failures += not same
                        print(f"{name}: {caller} {rpc} {body}\n    etcd: {answer}" + ("" if same else f"\n    ours: {ours[caller, rpc, body]}"))
                print(f"{name}: {len(theirs)} answers compared", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing_program:
        print(f"skipped: {missing_program}")
        sys.exit(cluster.SKIPPED)
