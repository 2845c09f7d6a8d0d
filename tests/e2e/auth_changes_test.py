#!/usr/bin/env tests/python
"""Access over time: each change of state against every way to read.    auth_changes_test.py [--proxy PROGRAM] [TEST]

After a change, a new secret is written. An entitled client must get it on every surface, long-running consumers must carry on, and
nobody else may get it. Templates are included when the test runs as root, because only root may declare them.
"""

import contextlib
import json
import os
import queue
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, RpcError, basic, etcd_grpc, fetch
from tests.lib import cluster, dns_message
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import b64
from tests.lib.relay import Relay

MIRRORED, UNMIRRORED = "/skydns/local/cluster/web/a", "/v2/k"
# The proxy may take one second to apply a change to these, and to DNS. The rest of the bound is for a busy machine.
CACHED, CACHE_BOUND_S = ("serializable read", "/services", "/cluster/services"), 5
# Each event loop has its own cache, so one refusal says nothing about the next connection until all entries have expired.
CACHE_EXPIRY_S = 1.2


class Changes(AuthCase):
    CONFIGURED = True  # the proxy has the v2 API, DNS, a template and disk copies

    def start(self, *flags, enabled=True):
        self.admin = self.users("--enable-v2", *flags, enabled=enabled)
        self.lease = int(self.admin.as_root("lease/grant", TTL=600)["ID"])
        self.secrets = 0
        self.write_secret()
        self.relay = Relay(self.admin.member.endpoint)
        self.addCleanup(self.relay.close)
        self.start_proxy()
        self.await_mirror()
        self.watchers = [self.tool("watch", key, f"--rev={self.revision}") for key in (MIRRORED, UNMIRRORED)]
        renewed = int(self.admin.as_root("lease/grant", TTL=15)["ID"])
        self.renewer, self.holder = self.tool("lease", "keep-alive", f"{renewed:x}"), self.tool("lock", "/lock", "--ttl=30")
        self.copier = self.tool("make-mirror", "--prefix=/v2/", "--dest-prefix=/copy/", f"--dest-user=app:{PASSWORD}", self.front.endpoint)
        self.lock_key = self.assert_logs(self.holder, "/lock/", 30)
        self.check_consumers(renewals=0)

    def start_proxy(self):
        directory, self.dns_port = self.scratch(), cluster.free_port()
        self.copies, self.rendered, config = directory / "copies", directory / "rendered", directory / "proxy.yaml"
        (directory / "source").write_text("{{#services.web}}{{host}}{{/services.web}}")
        template = {"source": str(directory / "source"), "destination": str(self.rendered), "services": ["web"]}
        config.write_text(json.dumps({"templates": [template] if os.geteuid() == 0 else []}))
        config.chmod(0o644)
        self.front = self.proxy([self.relay.endpoint], f"--user=root:{PASSWORD}", "--mirror=/skydns/", "--mirror-by-use=false",
                                f"--mirror-dir={self.copies}", "--enable-v2", f"--dns-addr=127.0.0.1:{self.dns_port}",
                                "--dns-zones=cluster.local", "--dns-prefix=/skydns", f"--config-file={config}")

    def await_mirror(self):
        self.wait_for_mirror(self.front, '"guarded"' if self.admin.enabled else '"serving"')

    def tool(self, *words):
        return self.daemon(GATEHOUSECTL, f"--endpoints={self.front.endpoint}", f"--user=app:{PASSWORD}", "--dial-timeout=20s", *words, name=words[0])

    def write_secret(self):
        self.secrets += 1
        self.secret = f"192.0.2.{self.secrets}"
        self.value = json.dumps({"host": self.secret, "port": 80})
        self.revision = self.admin.put(MIRRORED, self.value, self.lease)
        self.admin.put(UNMIRRORED, self.value)

    def surfaces(self, server, timeout_s=etcd_grpc.TIMEOUT_S):
        """By name: whether the holder of a token gets the current secret there, or can renew its lease."""
        def over_grpc(ask):
            def surface(token):
                with contextlib.closing(etcd_grpc.Client(server.endpoint, token.items())) as client, contextlib.suppress(RpcError):
                    return ask(client)
                return False
            return surface

        def read(key, **more):
            return over_grpc(lambda client: client.value(key, timeout_s=timeout_s, **more) == self.value.encode())

        def watch(client, key):
            stream = client.watch()
            stream.stream.send(etcd_grpc.message(f1=etcd_grpc.message(f1=key, f3=self.revision)))
            created = stream.receive(timeout_s)
            answer = created and not created.canceled and stream.receive(timeout_s)
            return bool(answer and answer.events)

        def renew(client):
            stream = client.stream(etcd_grpc.KEEP_ALIVE)
            stream.send(etcd_grpc.message(f1=self.lease))
            return stream.receive(timeout_s) is not None

        def page(path):
            return lambda token: self.secret in fetch(server.endpoint, path, token)[1]

        found = {"read": read(MIRRORED), "serializable read": read(MIRRORED, serializable=True), "unmirrored read": read(UNMIRRORED),
                 "watch": over_grpc(lambda client: watch(client, MIRRORED)),
                 "unmirrored watch": over_grpc(lambda client: watch(client, UNMIRRORED)), "keep-alive": over_grpc(renew),
                 "REST": lambda token: b64(self.value) in fetch(server.endpoint, "/v3/kv/range", token, {"key": b64(MIRRORED)})[1]}
        if self.serves_v2(server):
            found |= {"v2": page("/v2/keys/k"), "v2 wait": page(f"/v2/keys/k?wait=true&waitIndex={self.revision}")}
        if server is self.front:
            found["/services"] = page("/services")
        found["/cluster/services"] = page("/cluster/services")
        return found

    def serves_v2(self, server):
        return self.CONFIGURED or server is not self.front

    def in_dns(self):
        return socket.inet_aton(self.secret) in dns_message.ask(self.dns_port, dns_message.question("web.cluster.local"))

    def on_disk(self):
        with contextlib.suppress(FileNotFoundError):
            return any(b"192.0.2." in path.read_bytes() for path in self.copies.rglob("*") if path.is_file())
        return self.on_disk()  # a file was renamed or deleted meanwhile

    def check_surface(self, name, gets_secret, strangers, cached):
        # First, so that a refusal below is not just an outage.
        wait_for(lambda: gets_secret(self.admin.login("app")), f"an entitled client to use {name}", 30)
        for who, token in strangers.items():
            if cached:
                wait_for(lambda token=token: not gets_secret(token), f"{name} to refuse {who}", CACHE_BOUND_S)
            self.assertFalse(gets_secret(token), f"{name} admits {who}")

    def check_consumers(self, renewals):
        for watcher in self.watchers:
            wait_for(lambda watcher=watcher: watcher.check_alive() and self.secret in watcher.log(), "gatehousectl watch", 30)
            self.assertEqual([watcher.log().count(f'"192.0.2.{n + 1}"') for n in range(self.secrets)], [1] * self.secrets)
        wait_for(lambda: self.renewer.check_alive() and self.renewer.log().count("keepalived") > renewals, "a keep-alive", 30)
        wait_for(lambda: self.copier.check_alive() and b64(self.value) in str(self.admin.as_root("kv/range", key=b64("/copy/k"))),
                 "gatehousectl make-mirror", 30)
        self.holder.check_alive()
        self.assertIn("kvs", self.admin.as_root("kv/range", key=b64(self.lock_key)))
        if self.CONFIGURED and os.geteuid() == 0:
            wait_for(lambda: self.rendered.exists() and self.rendered.read_text() == self.secret, "the template", 30)

    def check(self, **strangers):
        """Call it after a change. `strangers` are tokens that the change has made useless."""
        enabled, renewals = self.admin.enabled, self.renewer.log().count("keepalived")
        if enabled:
            strangers.update(anonymous={}, guest=self.admin.login("guest"))
            time.sleep(CACHE_EXPIRY_S)
        self.write_secret()
        for server in (self.front, self.admin.member):
            for name, surface in self.surfaces(server).items():
                self.check_surface(f"{name} at {server.name}", surface, strangers, server is self.front and name in CACHED)
            # The server holds the token for these, and has to replace it by itself.
            path = "/v2/keys/k" if self.serves_v2(server) else f"/v3/key?key={MIRRORED}"
            self.assertIn(self.secret, fetch(server.endpoint, path, basic("app"))[1])
            self.assertEqual(fetch(server.endpoint, path, basic("app", "wrong"))[0], 401 if enabled else 200)
        if self.CONFIGURED:
            wait_for(lambda: self.in_dns() != enabled, "DNS to follow", CACHE_BOUND_S if enabled else 30)
        if self.CONFIGURED and enabled:
            wait_for(lambda: not self.on_disk(), "the disk copy to be deleted", 30)
        self.check_consumers(renewals)

    def used_token(self, user):
        """A token that every surface of the proxy has accepted, and may remember."""
        self.await_mirror()
        token = self.admin.login(user)
        for name, surface in self.surfaces(self.front).items():
            self.assertTrue(surface(token), name)
        return token

    def check_outage(self, *tokens):
        time.sleep(CACHE_EXPIRY_S)
        if self.CONFIGURED:
            self.assertFalse(self.in_dns())
        # gRPC calls wait for a member. One after the other, they would outlast the consumers' leases.
        with ThreadPoolExecutor(64) as threads:
            attempts = [(name, threads.submit(surface, token))
                        for name, surface in self.surfaces(self.front, timeout_s=1.5).items() for token in ({}, *tokens)]
        for name, attempt in attempts:
            with contextlib.suppress(queue.Empty):
                self.assertFalse(attempt.result(), f"{name} during the outage")

    def test_authentication_turned_on_off_and_on(self):
        self.start(enabled=False)
        self.admin.switch(True)
        self.check()
        token = self.used_token("app")
        self.admin.switch(False)
        self.check()
        self.admin.switch(True)
        self.check(earlier=token)

    def test_permission_revoked(self):
        self.start()
        token = self.used_token("former")
        self.admin.as_root("auth/user/revoke", name="former", role="app")
        self.check(revoked=token)

    def expire(self, flag):
        self.start(flag)
        token = self.used_token("app")
        time.sleep(6)  # polling would keep a simple token alive
        self.check(expired=token)

    def test_simple_token_expired(self):
        self.expire("--auth-token-ttl=5")

    def test_signed_token_expired(self):
        key = self.scratch() / "key"
        key.write_text("k" * 32)
        self.expire(f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=5s")

    def test_member_restarted(self):
        self.start()
        token = self.used_token("app")
        self.admin.restart()
        self.check(forgotten=token)

    def test_proxy_restarted_without_members_after_auth_enable(self):
        self.start(enabled=False)
        if self.CONFIGURED:
            wait_for(self.on_disk, "the disk copy")
        self.admin.switch(True)
        self.await_mirror()
        self.relay.cut()
        self.front.stop()
        self.front.start()
        if self.CONFIGURED:
            self.assert_logs(self.front, "mirror is not fed")
        self.check_outage(self.admin.login("guest"))
        self.relay.mend()
        self.check()

    def test_authentication_turned_on_while_the_proxy_is_cut_off(self):
        self.start(enabled=False)
        self.relay.cut()
        self.admin.switch(True)
        self.relay.mend()
        self.check()

    def test_permission_revoked_while_the_proxy_is_cut_off(self):
        self.start()
        token = self.used_token("former")
        self.relay.cut()
        self.admin.as_root("auth/user/revoke", name="former", role="app")
        surfaces = self.surfaces(self.front, timeout_s=1.5)
        wait_for(lambda: not any(surfaces[name](token) for name in ("serializable read", "/services", "/cluster/services")),
                 "the cached permission to expire", CACHE_BOUND_S)
        self.check_outage(token)
        self.relay.mend()
        self.check(revoked=token)


if __name__ == "__main__":
    support.main()
