#!/usr/bin/env tests/python
"""Users, roles and the lock of a cluster of etcd's members, of ours, and of both: whoever serves, the same people get in, and
all members keep the same."""

import contextlib
import http.client
import itertools
import pathlib
import subprocess
import tempfile
import threading

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, SHORT_LOG, Case
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64

ROOT = ["--user", "root:secret"]
USER = ["--user", "u:pass"]
CHEAP = ["--bcrypt-cost=4"]


class Auth(Case):
    def lock(self, member, *how):
        """Users and roles as an operator makes them, and the lock."""
        self.ctl(member, *how, "user", "add", "root:secret")
        self.ctl(member, *how, "user", "grant-role", "root", "root")
        self.ctl(member, *how, "role", "add", "reader")
        self.ctl(member, *how, "role", "grant-permission", "reader", "read", "a", "c")
        self.ctl(member, *how, "user", "add", "u:pass")
        self.ctl(member, *how, "user", "grant-role", "u", "reader")
        self.ctl(member, *how, "auth", "enable")

    def assert_locked(self, member):
        self.refused(member, "user name is empty", "get", "a")
        self.refused(member, "authentication failed", "--user", "u:wrong", "get", "a")
        self.assertEqual(self.ctl(member, *USER, "get", "a").split(), ["a", "1"])
        self.refused(member, "permission denied", *USER, "get", "z")
        self.refused(member, "permission denied", *USER, "put", "a", "2")
        self.assertIn("root", self.ctl(member, *ROOT, "user", "list").split())
        self.assertIn("[a, c)", self.ctl(member, *ROOT, "role", "get", "reader"))

    def log_in(self, member, user="root", password="secret"):
        rest = Rest(member)
        try:
            return rest("/v3/auth/authenticate", {"name": user, "password": password})["token"]
        finally:
            rest.close()

    def ask(self, member, token, path, body):
        rest = Rest(member, token)
        try:
            return rest(path, body)
        finally:
            rest.close()

    def assert_all_buckets_same(self, members):
        """Not only keys: users, roles, leases, members and alarms, too."""
        token = self.log_in(members[0])
        tokens = [self.log_in(member) for member in members] if token else []

        def same():
            # An entry for each login: wait until all have applied the last one.
            states = [self.ask(m, t, "/v3/maintenance/status", {}) for m, t in zip(members, tokens)]
            if len({state["raftAppliedIndex"] for state in states}) != 1:
                return None
            return [self.ask(m, t, "/v3/maintenance/hash", {})["hash"] for m, t in zip(members, tokens)]
        hashes = wait_for(same, "the members to have applied the same")
        self.assertEqual(len(set(hashes)), 1, hashes)

    def other(self, member, binary):
        """The same member by another program."""
        member.kill()
        member.argv[0] = binary
        return member

    def test_a_password_is_not_asked_for_where_there_is_no_lock(self):
        """As the clients of etcd do it: they log in, hear that there is no need, and go on."""
        member = self.members_of([MEMBER_BINARY()])[0]
        self.ctl(member, "put", "a", "1")
        self.assertEqual(self.ctl(member, "--user", "x:y", "get", "a").split(), ["a", "1"])

    def test_a_locked_directory_goes_from_etcd_to_ours_and_back(self):
        kinds = [cluster.server_binary(cluster.ETCD_34)]
        with contextlib.suppress(cluster.NotHere):
            kinds.append(cluster.server_binary(cluster.ETCD_37))
        for etcd in kinds:
            member = self.members_of([etcd])[0]
            self.ctl(member, "put", "a", "1")
            self.lock(member)
            self.other(member, MEMBER_BINARY()).start()
            self.assert_locked(member)
            self.ctl(member, *ROOT, "user", "add", "new:word")
            self.ctl(member, *ROOT, "user", "grant-role", "new", "reader")
            if etcd is kinds[0]:
                continue  # 3.4 knows none of the requests that came to the log since
            self.other(member, etcd).start()
            self.assert_locked(member)
            self.assertEqual(self.ctl(member, "--user", "new:word", "get", "a").split(), ["a", "1"])
            self.ctl(member, *ROOT, "auth", "disable")
            self.other(member, MEMBER_BINARY()).start()
            self.assertEqual(self.ctl(member, "get", "a").split(), ["a", "1"])

    def test_a_mixed_cluster_stays_equal(self):
        stock = support.stock_37()
        members = self.members_of([stock, stock, MEMBER_BINARY()], CHEAP)
        self.ctl(members[0], "put", "a", "1")
        self.lock(members[0])
        for member in members:
            self.assert_locked(member)
        for leader in (members[2], members[0]):
            self.make_leader(members, leader)
            self.write_while_rights_change(members)
            self.assert_all_buckets_same(members.members)

    def make_leader(self, members, member):
        """Members.make_leader with the lock on."""
        token = self.log_in(member)
        state = self.ask(member, token, "/v3/maintenance/status", {})
        if state["leader"] == state["header"]["member_id"]:
            return
        at = next(m for m in members
                  if self.ask(m, self.log_in(m), "/v3/maintenance/status", {})["header"]["member_id"] == state["leader"])
        self.ask(at, self.log_in(at), "/v3/maintenance/transfer-leadership", {"targetID": state["header"]["member_id"]})

    def write_while_rights_change(self, members):
        """Whoever proposes, all members must refuse the same writes: some come with rights that have just gone."""
        stop, done = threading.Event(), []
        token = self.log_in(members[0], "u", "pass")

        def write(member, number):
            rest = Rest(member, self.log_in(member, "u", "pass"))
            for i in itertools.count():
                if stop.is_set():
                    break
                with contextlib.suppress(AssertionError):  # refused
                    rest("/v3/kv/put", {"key": b64(f"w{number}"), "value": b64(str(i))})
                    done.append(number)
            rest.close()

        self.assertTrue(token)
        writers = [threading.Thread(target=write, args=(member, i)) for i, member in enumerate(members)]
        for writer in writers:
            writer.start()
        root = Rest(members[1], self.log_in(members[1]))
        right = {"permType": "WRITE", "key": b64("w"), "range_end": b64("x")}
        for _ in range(30):
            root("/v3/auth/role/grant", {"name": "reader", "perm": right})
            before = len(done)
            wait_for(lambda n=before: len(done) > n, "a write to be allowed")
            root("/v3/auth/role/revoke", {"role": "reader", "key": right["key"], "range_end": right["range_end"]})
        stop.set()
        for writer in writers:
            writer.join()
        root.close()

    def test_users_come_with_a_snapshot(self):
        """From etcd to ours, and from ours to etcd."""
        stock = support.stock_37()
        for kinds in ([stock, stock, MEMBER_BINARY()], [MEMBER_BINARY(), MEMBER_BINARY(), stock]):
            members = self.members_of(kinds, SHORT_LOG + CHEAP)
            members.make_leader(members[0])
            self.ctl(members[0], "put", "a", "1")
            away = members[2]
            away.kill()
            self.lock(members[0])
            root = Rest(members[0], self.log_in(members[0]))
            for i in range(300):
                root("/v3/kv/put", {"key": b64(f"k{i}"), "value": b64("v")})
            root.close()
            away.start()
            wait_for(lambda a=away: "applied snapshot" in a.log(), "the member to take a snapshot")
            self.assert_locked(away)
            self.write_voters_again(members[0])
            self.assert_all_buckets_same(members.members)

    def write_voters_again(self, member):
        """An etcd that is started again before its first snapshot lists the voters (row confState of bucket meta) in the order
        of a Go map, another one at each start, and may write that over the row that came with a snapshot. Any change of
        members makes every member write them in order."""
        root = Rest(member, self.log_in(member))
        one = root("/v3/cluster/member/list", {})["members"][0]
        root("/v3/cluster/member/update", {"ID": one["ID"], "peerURLs": one["peerURLs"]})
        root.close()

    def test_a_token_is_good_on_every_member_at_once(self):
        members = self.members(3, *CHEAP)
        self.ctl(members[0], "put", "a", "1")
        self.lock(members[0])
        for _ in range(30):
            token = self.log_in(members[0], "u", "pass")
            for member in members[1:]:
                self.assertEqual(self.ask(member, token, "/v3/kv/range", {"key": b64("a")})["count"], "1")

    def test_leases_expire_behind_the_lock(self):
        member = self.members(1, *CHEAP)[0]
        self.ctl(member, "put", "a", "1")
        self.lock(member)
        root = Rest(member, self.log_in(member))
        root("/v3/lease/grant", {"TTL": 1, "ID": 7})
        root("/v3/kv/put", {"key": b64("a"), "value": b64("2"), "lease": 7})
        wait_for(lambda: "kvs" not in root("/v3/kv/range", {"key": b64("a")}), "the lease to end")
        root.close()

    def test_a_certificate_stands_for_its_user(self):
        own = certificates.make(support.WORK / "certificate", subject="/CN=u")
        for kind in (cluster.OURS, cluster.ETCD_34):
            with cluster.EtcdCluster(1, support.WORK / f"tls-{pathlib.Path(kind).name}", CHEAP, tls=own, kind=kind) as one:
                member = one.members[0]
                url = member.client_url
                tls = ["--cacert", own.ca, "--cert", own.cert, "--key", own.key]
                self.ctl(url, *tls, "put", "a", "1")
                self.lock(url, *tls)
                self.assertEqual(self.ctl(url, *tls, "get", "a").split(), ["a", "1"])
                self.refused(url, "permission denied", *tls, "put", "a", "2")
                self.ctl(url, *tls, *ROOT, "put", "a", "2")  # a token wins
                self.refused(url, "authentication failed", *tls, "--user", "root:wrong", "get", "a")
                # REST would lose the name.
                connection = http.client.HTTPSConnection(member.endpoint, context=own.client_context())
                connection.request("POST", "/v3/kv/range", '{"key":"YQ=="}')
                answer = connection.getresponse()
                self.assertEqual((answer.status, b"CommonName" in answer.read()), (400, True))
                connection.close()

    def signed_tokens(self):
        """The option for them, with new keys."""
        keys = pathlib.Path(tempfile.mkdtemp(prefix="jwt-", dir=support.WORK))
        for command in (["genrsa", "-out", keys / "private", "2048"], ["rsa", "-in", keys / "private", "-pubout", "-out", keys / "public"]):
            subprocess.run(["openssl", *command], check=True, stderr=subprocess.DEVNULL)
        return f"--auth-token=jwt,sign-method=RS256,pub-key={keys}/public,priv-key={keys}/private,ttl=5m"

    def test_a_signed_token_ends_with_what_it_stood_for(self):
        """In etcd it serves an administrator, and anybody who was deleted, until it runs out."""
        member = self.members(1, *CHEAP, self.signed_tokens())[0]
        self.lock(member)
        root, user = self.log_in(member), self.log_in(member, "u", "pass")
        administration = (("/v3/auth/user/list", {}), ("/v3/auth/user/add", {"name": "x", "options": {"no_password": True}}),
                          ("/v3/auth/role/add", {"name": "x"}), ("/v3/kv/compaction", {"revision": 1}), ("/v3/maintenance/hash", {}),
                          ("/v3/cluster/member/list", {}), ("/v3/lease/grant", {"TTL": 10}), ("/v3/lease/leases", {}))
        self.ask(member, root, "/v3/auth/user/list", {})
        self.ask(member, root, "/v3/auth/user/changepw", {"name": "root", "password": "other"})
        for path, body in administration:
            with self.subTest(path), self.assertRaisesRegex(AssertionError, "revision of auth store is old"):
                self.ask(member, root, path, body)
        self.ask(member, root, "/v3/auth/status", {})
        self.ask(member, user, "/v3/cluster/member/list", {})
        again = ["--user", "root:other"]
        self.ctl(member, *again, "user", "list")
        self.ctl(member, *again, "user", "delete", "u")
        with self.assertRaisesRegex(AssertionError, "revision of auth store is old"):
            self.ask(member, user, "/v3/cluster/member/list", {})

    def test_signed_tokens_are_good_on_members_of_both_kinds(self):
        stock = support.stock_37()
        options = self.signed_tokens()
        members = self.members_of([stock, MEMBER_BINARY(), MEMBER_BINARY()], [*CHEAP, options])
        self.ctl(members[0], "put", "a", "1")
        self.lock(members[0])
        for issuer in members:
            token = self.log_in(issuer, "u", "pass")
            self.assertEqual(token.count("."), 2, token)
            for member in members:
                self.assertEqual(self.ask(member, token, "/v3/kv/range", {"key": b64("a")})["count"], "1")
        # It says as of when: what has changed since makes it an old one.
        self.ctl(members[0], *ROOT, "role", "add", "another")
        for member in members:
            with self.assertRaisesRegex(AssertionError, "revision of auth store is old"):
                self.ask(member, token, "/v3/kv/range", {"key": b64("a")})


if __name__ == "__main__":
    support.main()
