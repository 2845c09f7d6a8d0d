#!/usr/bin/env tests/python
"""Automatic mirrors in a cluster with authentication, behind a proxy whose own user may not read the keys."""

import json
import random
import time

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, Code, RpcError, basic, fetch
from tests.lib import cluster, seeds
from tests.lib.cluster import try_ctl, wait_for
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go
from tests.lib.mirrors import attract

FOR_WATCHES = "--mirror-borrow-for-watches"
REVOCATION_S = 1.0
REFUSALS = (Code.PERMISSION_DENIED, Code.UNAUTHENTICATED, Code.INVALID_ARGUMENT)


def metric(proxy, name, **labels):
    return support.total(support.metrics(proxy.port), "gatehouse_proxy_" + name, **labels)


def served(proxy):
    return support.total(support.metrics(proxy.port), "etcd_grpc_proxy_cache_hits_total")


def member_watchers(users):
    return support.total(support.metrics(users.member.health_port, "/metrics"), "etcd_debugging_mvcc_watcher_total")


def keys_or_refusal(client, key, end=None, serializable=True):
    try:
        return [kv.key for kv in client.range(key, end, serializable).kvs]
    except RpcError as error:
        if error.code() not in REFUSALS:
            raise
        return None


class Borrowed(AuthCase):
    KIND = cluster.OURS

    def start(self, *member_flags, flags=(), **options):
        self.admin = self.users(*member_flags, kind=self.KIND, **options)
        self.front = self.proxy(self.admin.etcd.endpoints, "--threads=2", *flags)

    def as_user(self, user):
        return self.client(self.front.endpoint, self.admin.login(user))

    def read_until_cached(self, client, *keys, value=b"v"):
        def cached():
            before = served(self.front)
            values = [client.value(key, serializable=True) for key in keys]
            return served(self.front) == before + len(keys) and values == [value] * len(keys)

        wait_for(cached, "reads from memory")

    def coalesced_watches(self, count):
        watches = [self.as_user("app").watch() for _ in range(count)]
        for watch in watches:
            self.assertFalse(watch.create("/app/", "/app0").canceled)
        wait_for(lambda: metric(self.front, "watchers", source="mirror") == count, "the watchers to move to a mirror")
        return watches

    def test_etcdctl_reads_from_memory_and_nothing_reaches_the_disk(self):
        copies = self.scratch()
        self.start(flags=[f"--user=guest:{PASSWORD}", "--mirror=/app/", f"--mirror-dir={copies}"])
        self.admin.put("/app/k", "secret value")

        def get(user):
            return try_ctl(self.front.endpoint, f"--user={user}:{PASSWORD}", "get", "/app/k", "--consistency=s")

        wait_for(lambda: self.assertIn("secret value", get("app")[1]) or served(self.front) > 0, "a read from memory")
        self.assertIn("permission denied", get("guest")[2])
        self.assertEqual(metric(self.front, "cache_forwarded_total", reason="unauthorized"), 1)
        self.assertEqual(self.front.stop(), 0)
        self.assertEqual(list(copies.glob("*.mirror")), [])

    def test_a_linearizable_read_of_an_idle_mirror_is_not_stale(self):
        self.start(flags=["--max-stale=3s"])
        self.admin.put("/app/k", "v")
        client = self.as_user("app")
        self.read_until_cached(client, "/app/k")
        time.sleep(6.5)  # the token is lent for 2 s, and then the mirror ages
        self.assertEqual(client.value("/app/k"), b"v")
        self.assertEqual(metric(self.front, "cache_forwarded_total", reason="stale"), 0)

    def test_by_default_watchers_outlive_their_tokens_and_a_dropped_mirror(self):
        self.start(flags=["--mirror-max-bytes=1MiB"])
        self.admin.put("/app/k", "v")
        client = self.as_user("app")
        self.read_until_cached(client, "/app/k")
        watches = [client.watch() for _ in range(3)]
        for watch in watches:
            self.assertFalse(watch.create("/app/k").canceled)
        self.admin.as_root("auth/user/changepw", name="app", password=PASSWORD)
        revisions = [self.admin.put("/app/k", "v" * 400_000)]
        wait_for(lambda: metric(self.front, "mirrors_dropped_total", reason="large") == 1, "the mirror to be dropped")
        revisions.append(self.admin.put("/app/k", "v"))
        for watch in watches:
            self.assertEqual([kv.mod_revision for _, kv, _ in watch.events(2)], revisions)

    def test_by_default_the_proxys_own_user_coalesces_watches(self):
        self.start(flags=[f"--user=app:{PASSWORD}"])
        watches = self.coalesced_watches(5)
        wait_for(lambda: member_watchers(self.admin) == 1, "one watcher at the member")
        revision = self.admin.put("/app/k", "v")
        self.assertEqual([watch.events(1)[0][1].mod_revision for watch in watches], [revision] * 5)

    def test_watchers_share_one_watch_and_outlive_all_tokens(self):
        self.start(flags=[FOR_WATCHES])
        watches = self.coalesced_watches(20)
        wait_for(lambda: member_watchers(self.admin) == 1, "one watcher at the member")
        self.admin.as_root("auth/user/changepw", name="app", password=PASSWORD)
        event, elsewhere = self.admin.put("/app/k", "v"), self.admin.put("/elsewhere", "v")
        for watch in watches:
            self.assertEqual(watch.events(1)[0][1].mod_revision, event)
            watch.ask_progress()
            self.assertEqual(watch.receive().revision, elsewhere)
        self.assertEqual(member_watchers(self.admin), 1)

    def test_a_lost_quorum_ends_only_the_watches_that_require_a_leader(self):
        self.start(flags=[FOR_WATCHES], size=3)
        lenient = self.coalesced_watches(2)
        client = self.as_user("app")
        for member in self.admin.etcd:  # etcd refuses a watch whose token it has not applied yet
            self.client(member.endpoint, self.admin.login("root")).range("/app/k")
        strict = client.watch([("hasleader", "true")])
        self.assertFalse(strict.create("/app/", "/app0").canceled)
        wait_for(lambda: metric(self.front, "watchers", source="mirror") == 3, "the third watcher to move")
        self.admin.as_root("auth/user/changepw", name="app", password=PASSWORD)

        def watchers(member):
            return support.total(support.metrics(member.health_port, "/metrics"), "etcd_debugging_mvcc_watcher_total")

        wait_for(lambda: sum(map(watchers, self.admin.etcd)) == 1, "one watcher at the members")
        others = [member for member in self.admin.etcd if watchers(member) == 0]
        for member in others:
            member.kill()
        self.assertIsNone(strict.receive(timeout_s=30))
        self.assertEqual(strict.stream.error.details(), "etcdserver: no leader")
        for member in others:
            member.start()
        wait_for(lambda: all(member.healthy() for member in self.admin.etcd), "a quorum")
        revision = self.admin.put("/app/k", "v")
        self.assertEqual([watch.events(1)[0][1].mod_revision for watch in lenient], [revision] * 2)

    def test_only_a_reader_of_all_keys_sees_the_size_of_a_mirror(self):
        self.start()
        self.admin.put("/app/k", "v")
        self.read_until_cached(self.as_user("app"), "/app/k")
        (hidden,), (shown,) = (json.loads(fetch(self.front.endpoint, "/debug/mirrors", headers)[1])["items"]
                               for headers in (None, basic("root")))
        self.assertEqual((shown["key"], shown["keys"]), ("/app/k", 1))
        for field in ("key", "keys", "bytes"):
            self.assertIn("hidden", hidden[field])

    def test_a_token_expires_after_its_client_has_left(self):
        self.start("--auth-token-ttl=3")
        self.admin.put("/app/k", "v")
        token = self.admin.login("former")
        self.read_until_cached(self.client(self.front.endpoint, token), "/app/k")
        direct = self.client(self.admin.member.endpoint, token)
        # Each attempt renews the token, so wait for longer than the loan and its lifetime together.
        wait_for(lambda: time.sleep(7) or keys_or_refusal(direct, "/app/k") is None, "the token to expire", 30)
        self.assertIsNone(keys_or_refusal(self.client(self.front.endpoint, token), "/app/k"))
        self.admin.put("/app/k", "new")
        self.read_until_cached(self.as_user("app"), "/app/k", value=b"new")
        self.assertEqual(metric(self.front, "mirrors_made_total"), 1)

    def test_a_restart_that_invalidates_the_lenders_token(self):
        self.start()
        self.admin.put("/app/k", "v")
        self.read_until_cached(self.as_user("former"), "/app/k")
        self.admin.as_root("auth/user/delete", name="former")
        self.admin.restart()
        self.admin.put("/app/k", "new")
        wait_for(lambda: fetch(self.front.endpoint, "/health")[0] == 200, "the proxy to reconnect")
        self.read_until_cached(self.as_user("app"), "/app/k", value=b"new")

    def test_authentication_is_switched_on_and_off(self):
        self.start(enabled=False)
        self.admin.put("/app/k", "v")
        anonymous = self.client(self.front.endpoint)
        self.read_until_cached(anonymous, "/app/k")
        self.admin.switch(True)
        wait_for(lambda: keys_or_refusal(anonymous, "/app/k") is None, "the mirror to close")
        self.read_until_cached(self.as_user("app"), "/app/k")
        self.assertIsNone(keys_or_refusal(anonymous, "/app/k"))
        self.admin.switch(False)
        self.read_until_cached(anonymous, "/app/k")

    def test_no_key_is_served_to_the_wrong_client(self):
        chance = random.Random(seeds.announce())
        self.start(flags=[FOR_WATCHES, *chance.choice([[], [f"--user=guest:{PASSWORD}"]])])
        keys = [f"/{directory}/{i}" for directory in "abc" for i in range(4)]
        for key in keys:
            self.admin.put(key, "v")
        ranges = [(key, "") for key in keys] + 2 * [("/a/", "/a0"), ("/b/", "/b0"), ("/c/1", "/c/3"), ("/a/2", "/b/2")]
        ranges += chance.choice([[], [("/", "0"), ("/b/", "\0")]])
        grants = {name: set() for name in ("u1", "u2", "u3")}
        for name in grants:
            self.admin.as_root("auth/role/add", name=name)
            self.admin.as_root("auth/user/add", name=name, password=PASSWORD)
            self.admin.as_root("auth/user/grant", user=name, role=name)
        tokens = [{}, {"token": "forged.1"}, *(self.admin.login(name) for name in (*grants, "app"))]

        def change_access(name):
            for key, end in chance.sample(sorted(grants[name]), len(grants[name]) // 2):
                self.admin.as_root("auth/role/revoke", role=name, key=b64(key), range_end=b64(end))
                grants[name].remove((key, end))
            for key, end in chance.sample(ranges, 3):
                self.admin.as_root("auth/role/grant", name=name, perm={"permType": "READ", "key": b64(key), "range_end": b64(end)})
                grants[name].add((key, end))
            if chance.random() < 0.25:  # the old token stays in use
                self.admin.as_root("auth/user/changepw", name=name, password=PASSWORD)
                tokens.append(self.admin.login(name))

        clients, refused = [], 0
        for _ in range(5):
            for name in grants:
                change_access(name)
            settled = time.monotonic() + REVOCATION_S
            clients += [[self.client(server.endpoint, token) for server in (self.front, self.admin.member)]
                        for token in tokens[len(clients):]]
            checked = 0
            while checked < 200:
                (ours, theirs), (key, end), kind = chance.choice(clients), chance.choice([*ranges, ("/b/2", "/a/1")]), chance.random()
                if kind < 0.05:
                    watches = [ours.watch(), theirs.watch()]
                    self.assertEqual(*(watch.create(key, end).canceled for watch in watches), (key, end))
                    for watch in watches:
                        watch.close()
                    continue
                serializable, late = kind < 0.8, time.monotonic() > settled
                got, expected = (keys_or_refusal(client, key, end, serializable) for client in (ours, theirs))
                if late or not serializable or expected is not None:
                    self.assertEqual(got, expected, (key, end, serializable))
                checked += late
                refused += got is None
        self.assertGreater(served(self.front), 50)
        self.assertGreater(refused, 50)


@needs_go
class BorrowedFromEtcd(Borrowed):
    KIND = cluster.ETCD_37


class Audit(AuthCase):
    def test_the_members_log_names_the_lender(self):
        log = self.scratch() / "audit.log"
        admin = self.users(f"--audit-log={log}", "--audit-log-reads")
        proxy = self.proxy(admin.etcd.endpoints, f"--user=guest:{PASSWORD}")
        client = self.client(proxy.endpoint, admin.login("app"))

        def logged():
            client.value("/app/k", serializable=True)
            lines = [json.loads(line) for line in log.read_text().split("\n")[:-1]]
            return {(line["user"], line["method"], line["result"], line.get("purpose")) for line in lines
                    if "forwarded_for" not in line and any(key["key"] == "/app/k" for key in line.get("keys", ()))}

        expected = {("guest", "KV/Range", "PermissionDenied", "mirror"), ("app", "KV/Range", "OK", "mirror"),
                    ("app", "Watch/Watch", "OK", "mirror"), ("app", "KV/Txn", "OK", "permission check")}
        wait_for(lambda: logged() >= expected, "the mirror's requests in the log")

    def test_the_members_log_a_linearizable_read_of_a_mirrored_key(self):
        log = self.scratch() / "audit.log"
        admin = self.users(f"--audit-log={log}", "--audit-log-reads")
        proxy = self.proxy(admin.etcd.endpoints)
        client = self.client(proxy.endpoint, admin.login("app"))
        attract(client, "/app/", "/app0")
        client.value("/app/once", metadata=[("x-gatehouse-purpose", "forged")])
        line = json.loads(wait_for(lambda: next((line for line in log.read_text().split("\n")[:-1] if "/app/once" in line), None),
                                   "the read in the log"))
        self.assertEqual((line["user"], line["method"], "forwarded_for" in line, line.get("purpose")), ("app", "KV/Range", True, None))


if __name__ == "__main__":
    support.main()
