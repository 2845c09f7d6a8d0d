#!/usr/bin/env tests/python
"""Calls of certificate users that outlast the token which the proxy signs for them.

    certificate_waits_test.py [--proxy PROGRAM] [TEST]

Expiry.outlast_the_token takes over five minutes and runs only when it is named.
"""

import concurrent.futures
import itertools
import json
import time

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, Code, etcd_grpc, fetch, grpc
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import fields, message, one
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go

LOCK, CAMPAIGN, OBSERVE = "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe"
TOKEN_LIFE_S, PATIENCE_S, LEASE_S = 300, 30, 3600


class Site:
    """A member, a proxy in front of it, and a client with the certificate of the user app."""

    def __init__(self, case, kind, *flags, direct=False):
        self.case, self.numbers, directory = case, itertools.count(), case.scratch()
        tls = certificates.make(directory / "server")
        self.app, self.guest = (certificates.make(directory / name, subject=f"/CN={name}", authority=tls) for name in ("app", "guest"))
        key, config = directory / "key", directory / "proxy.yaml"
        key.write_text("a" * 32)
        config.write_text(json.dumps({"services": [{"name": "job", "check": {"ttl": "1h"}}]}))
        config.chmod(0o644)
        self.admin = case.users(f"--auth-token=jwt,sign-method=HS256,priv-key={key}", kind=kind, tls=tls if direct else None)
        self.server = self.admin.member if direct else case.proxy(
            self.admin.etcd.endpoints, f"--cert-file={tls.cert}", f"--key-file={tls.key}", f"--trusted-ca-file={tls.ca}", "--threads=2",
            f"--user-token-key={key}", "--user-token-method=HS256", f"--config-file={config}", "--user=root:secret", *flags)
        self.client = self.connect(self.app)
        wait_for(lambda: direct or self.post("/v3/kv/range", {"key": b64("/k")})[0] == 200, "the proxy to reach its member")

    def connect(self, made):
        client = self.case.client(self.server.endpoint)
        credentials = grpc.ssl_channel_credentials(made.ca.read_bytes(), made.key.read_bytes(), made.cert.read_bytes())
        client.channel = grpc.secure_channel(self.server.endpoint, credentials, [("grpc.enable_http_proxy", 0)])
        return client

    def post(self, path, body):
        return fetch(self.server.endpoint, path, body=body, certificate=self.app)

    def heartbeat(self, certificate):
        return fetch(self.server.endpoint, "/local/services/job/pass", method="PUT", certificate=certificate)[0]

    def add_user(self):
        self.admin.as_root("auth/user/add", name=f"user-{next(self.numbers)}", options={"no_password": True})

    def queue(self, name):
        """The keys of a lock or an election, oldest first and in base64."""
        found = self.admin.as_root("kv/range", key=b64(f"{name}/"), range_end=b64(f"{name}0")).get("kvs", [])
        return [pair["key"] for pair in sorted(found, key=lambda pair: int(pair["create_revision"]))]

    def start(self, method, name, lease):
        return self.client.channel.unary_unary(method).future(message(f1=name, f2=lease))

    def join(self, method, name, lease=None):
        length = len(self.queue(name))
        call = self.start(method, name, self.client.grant(LEASE_S) if lease is None else lease)
        wait_for(lambda: len(self.queue(name)) > length, "the call to join the queue")
        return call

    def release(self, name):
        self.admin.as_root("kv/deleterange", key=self.queue(name)[0])


def key_of(method, call):
    result = one(fields(call.result(PATIENCE_S)), 2)
    return b64(result if method == LOCK else one(fields(result), 2))


class Scenarios(AuthCase):
    """Each scenario is a generator that yields where the token is to become outdated."""

    def waiters_keep_their_order(self, site, method):
        name = f"/order{method}"
        calls = [site.join(method, name) for _ in range(3)]
        yield
        calls.append(site.join(method, name, lease=0))
        keys = site.queue(name)
        for turn, call in enumerate(calls):
            self.assertEqual(key_of(method, call), keys[turn])
            self.assertEqual(site.queue(name), keys[turn:])
            self.assertFalse(any(later.done() for later in calls[turn + 1:]))
            site.release(name)
            yield

    def a_canceled_waiter_leaves(self, site, method):
        name = f"/cancel{method}"
        calls = [site.join(method, name) for _ in range(3)]
        keys = site.queue(name)
        yield
        calls[1].cancel()
        wait_for(lambda: site.queue(name) == [keys[0], keys[2]], "the canceled call to leave the queue")
        site.release(name)
        self.assertEqual(key_of(method, calls[2]), keys[2])

    def keep_alives_continue(self, site):
        lease = site.client.grant(LEASE_S)
        site.client.put("/leased", "", lease)
        stream = site.client.stream(etcd_grpc.KEEP_ALIVE)
        for _ in range(5):
            stream.send(message(f1=lease))
            self.assertEqual(one(fields(stream.receive() or b""), 3), LEASE_S, stream.error)
            yield

    def an_observer_sees_each_leader(self, site):
        calls = [site.join(CAMPAIGN, "/observed") for _ in range(3)]
        stream = site.client.stream(OBSERVE)
        stream.send(message(f1="/observed"))
        stream.half_close()
        for call in calls:
            leader = etcd_grpc.Kv(one(fields(stream.receive() or b""), 2, b""))
            self.assertEqual(b64(leader.key), key_of(CAMPAIGN, call), stream.error)
            yield
            site.release("/observed")

    def new_calls_succeed(self, site):
        watch = site.client.watch()
        yield
        self.assertFalse(watch.create("/new").canceled)
        yield
        site.client.put("/new", "value")
        self.assertEqual(watch.events(1)[0][1].version, 1)
        yield
        self.assertEqual([pair.version for pair in site.client.range("/new").kvs], [1])

    def scenarios(self, site):
        queues = [scenario(site, method) for scenario in (self.waiters_keep_their_order, self.a_canceled_waiter_leaves)
                  for method in (LOCK, CAMPAIGN)]
        return [*queues, self.keep_alives_continue(site), self.an_observer_sees_each_leader(site), self.new_calls_succeed(site)]


class ChangeOfUsers(Scenarios):
    def check(self, site):
        for scenario in self.scenarios(site):
            with self.subTest(scenario.__name__):
                for _ in scenario:
                    site.add_user()

    def test_at_a_member(self):
        self.check(Site(self, cluster.OURS, direct=True))

    def test_in_front_of_gatehouse(self):
        self.check(Site(self, cluster.OURS))

    def test_with_a_mirror(self):
        self.check(Site(self, cluster.OURS, "--mirror=*"))

    def test_in_front_of_etcd_34(self):
        self.check(Site(self, cluster.ETCD_34))

    @needs_go
    def test_in_front_of_etcd_37(self):
        self.check(Site(self, cluster.ETCD_37))

    def test_a_lock_over_rest_in_a_namespace(self):
        site = Site(self, cluster.OURS, "--namespace=/space")
        site.start(LOCK, "/door", 0).result(PATIENCE_S)
        lease = site.client.grant(LEASE_S)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(site.post, "/v3/lock/lock", {"name": b64("/door"), "lease": lease})
            wait_for(lambda: len(site.queue("/space/door")) == 2, "the call to join the queue")
            site.add_user()
            site.release("/space/door")
            self.assertIn(b64(f"/door/{lease:x}"), waiter.result()[1])

    def test_a_revocation_applies_to_waiters_and_keep_alives(self):
        for direct in (True, False):
            site = Site(self, cluster.OURS, direct=direct)
            lease = site.client.grant(LEASE_S)
            calls = [site.join(LOCK, "/door"), site.join(LOCK, "/door", lease)]
            stream = site.client.stream(etcd_grpc.KEEP_ALIVE)
            stream.send(message(f1=lease))
            self.assertIsNotNone(stream.receive())
            site.admin.as_root("auth/user/revoke", name="app", role="app")
            site.release("/door")
            self.assertIn("permission denied", calls[1].exception(PATIENCE_S).details())
            stream.send(message(f1=lease))
            self.assertIsNone(stream.receive())
            self.assertEqual(stream.error.code(), Code.PERMISSION_DENIED)
            self.assertIn("permission denied", site.client.watch().create("/door").reason)

    def test_a_retry_keeps_its_place_after_the_member_is_lost(self):
        site = Site(self, cluster.OURS)
        lease = site.client.grant(LEASE_S)
        calls = [site.join(LOCK, "/door", each) for each in (None, lease, None)]
        keys = site.queue("/door")
        site.admin.restart()
        self.assertEqual(calls[1].exception(PATIENCE_S).code(), Code.UNAVAILABLE)
        wait_for(lambda: site.post("/v3/kv/range", {"key": b64("/k")})[0] == 200, "the proxy to reconnect")
        site.add_user()
        retry = site.start(LOCK, "/door", lease)
        site.release("/door")
        self.assertEqual(key_of(LOCK, retry), keys[1])

    def test_a_stopping_proxy_removes_its_waiters(self):
        site = Site(self, cluster.OURS)
        calls = [site.join(LOCK, "/door") for _ in range(3)]
        site.add_user()
        site.server.stop()
        self.assertEqual(calls[1].exception(PATIENCE_S).code(), Code.UNAVAILABLE)
        self.assertEqual(site.queue("/door"), [key_of(LOCK, calls[0])])

    def test_heartbeats_continue_in_an_outage(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            site = Site(self, kind)
            self.assertEqual((site.heartbeat(site.app), site.heartbeat(site.guest)), (200, 403))
            site.add_user()
            wait_for(lambda site=site: site.post("/v3/kv/range", {"key": b64("/k")})[0] == 200, "a new token")
            site.admin.member.kill()
            self.assertEqual((site.heartbeat(site.app), site.heartbeat(site.guest)), (200, 503))

    def test_a_header_cannot_claim_a_name(self):
        site = Site(self, cluster.OURS)
        guest = site.connect(site.guest)
        claim = f"gatehouse-ticket:{b64('app')}:{b64('x' * 32)}"
        for header in ("token", "authorization", "grpcgateway-authorization", "x-gatehouse-issued-token"):
            for method in (etcd_grpc.RANGE, LOCK):
                with self.assertRaisesRegex(grpc.RpcError, "invalid auth token|permission denied"):
                    guest.call(method, message(f1="/door"), [(header, claim)])
            for name in (header, f"grpc-metadata-{header}"):
                answer = fetch(site.server.endpoint, "/v3/kv/range", {name: claim}, {"key": b64("/door")}, certificate=site.guest)
                self.assertIn(answer[0], (401, 403))


class Expiry(Scenarios):
    def outlast_the_token(self):
        scenarios = [each for kind in (cluster.OURS, cluster.ETCD_34, cluster.ETCD_37) for each in self.scenarios(Site(self, kind))]
        for scenario in scenarios:
            next(scenario)
        outage = Site(self, cluster.OURS)
        self.assertEqual(outage.heartbeat(outage.app), 200)
        outage.admin.member.kill()
        time.sleep(TOKEN_LIFE_S + 5)
        for number, scenario in enumerate(scenarios):
            with self.subTest(scenario.__name__, number=number):
                list(scenario)
        self.assertEqual((outage.heartbeat(outage.app), outage.heartbeat(outage.guest)), (200, 503))


if __name__ == "__main__":
    support.main()
