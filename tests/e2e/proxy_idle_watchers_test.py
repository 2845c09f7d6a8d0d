#!/usr/bin/env tests/python
"""Watchers without events, across a new mirror, a member's restart, and the proxy's stop or upgrade."""

import contextlib
import os
import re
import select
import signal
import socket
import socketserver
import threading

from tests.e2e import h2, support
from tests.e2e.auth_support import PASSWORD, AuthCase, Code, fetch
from tests.lib import cluster


class ProxyIdleWatchers(AuthCase):
    def check_resume_points(self, end, *flags):
        member = self.users(enabled=False).member
        proxy = self.proxy([member.endpoint], "--mirror=/m/", *flags)
        self.wait_for_mirror(proxy, '"serving"')
        client, direct = self.client(proxy.endpoint), self.client(member.endpoint)
        streams = {keys: client.watch() for keys in (("/m/a",), ("/f",), ("/m/a", "/f"))}
        for keys, watch in streams.items():
            for key in keys:
                watch.create(key)
        revision = [direct.put("other", "v").revision for _ in range(3)][-1]
        direct.compact(revision)
        end(proxy)
        for keys, watch in streams.items():
            self.assertEqual([(answer.watch_id, answer.revision) for answer in iter(watch.receive, None)],
                             [(watch_id, revision) for watch_id in range(len(keys))])
            self.assertEqual(watch.stream.error.code(), Code.UNAVAILABLE)
        self.assertEqual(proxy.process.wait(60), 0)

    def test_a_stop_sends_resume_points(self):
        self.check_resume_points(lambda proxy: proxy.process.terminate())

    def test_a_stop_sends_resume_points_in_a_namespace(self):
        self.check_resume_points(lambda proxy: proxy.process.terminate(), "--namespace=/ns")

    def test_an_upgrade_sends_resume_points(self):
        def upgrade(proxy):
            proxy.process.send_signal(signal.SIGUSR2)
            successor = support.wait_for(lambda: re.search(r"new-pid\D+(\d+)", proxy.log()), "the new process")
            self.addCleanup(os.kill, int(successor[1]), signal.SIGKILL)
        self.check_resume_points(upgrade, "--drain-timeout=1s")

    def test_they_move_to_an_automatic_mirror(self):
        users = self.users(enabled=False)
        client = self.client(self.proxy([users.member.endpoint]).endpoint)
        watches = [client.watch() for _ in range(20)]
        for watch in watches:
            watch.create("/app/", "/app0")
            users.put("other", "v")
        support.wait_for(lambda: "\netcd_debugging_mvcc_watcher_total 1\n" in fetch(users.member.endpoint, "/metrics")[1], "one watcher")
        revision = users.put("/app/k", "v")
        self.assertEqual([kv.mod_revision for watch in watches for _, kv, _ in watch.events(1)], [revision] * len(watches))

    def test_progress_after_a_members_restart(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            users = self.users(enabled=False, kind=kind)
            client = self.client(self.proxy([users.member.endpoint], "--mirror-by-use=false").endpoint)
            (watch := client.watch()).create("k")
            revision = users.put("k", "v")
            watch.events(1)
            users.restart()
            self.assertTrue(watch.create("second").created)
            watch.ask_progress()
            self.assertEqual(watch.receive().revision, revision)
            users.put("k", "next")
            self.assertEqual([kv.value for _, kv, _ in watch.events(1)], [b"next"])

    def test_a_new_watch_that_crosses_a_goaway_is_retried(self):
        users, crossed = self.users(enabled=False), threading.Event()

        class Relay(socketserver.BaseRequestHandler):
            def handle(self):
                with contextlib.suppress(OSError), socket.create_connection(users.member.endpoint.split(":")) as member:
                    while data := (source := select.select([member, self.request], [], [])[0][0]).recv(1 << 16):
                        if b"crossing" in data and not crossed.is_set():
                            crossed.set()
                            self.request.sendall(h2.frame(h2.GOAWAY, 0, 0, bytes(8)))
                        else:
                            (self.request if source is member else member).sendall(data)

        relay = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay))
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever).start()
        self.addCleanup(relay.shutdown)
        watch = self.client(self.proxy([f"127.0.0.1:{relay.server_address[1]}"]).endpoint).watch()
        self.assertIsNotNone(watch.create("crossing"), watch.stream.error)
        self.assertTrue(crossed.is_set())
        revision = users.put("crossing", "v")
        self.assertEqual([kv.mod_revision for _, kv, _ in watch.events(1)], [revision])

    def test_a_stream_ends_when_a_restart_has_invalidated_its_token(self):
        users = self.users()
        proxy = self.proxy([users.member.endpoint], "--mirror=/m/", f"--user=root:{PASSWORD}")
        self.wait_for_mirror(proxy, '"guarded"')
        client = self.client(proxy.endpoint, users.login("app"))
        (watch := client.watch()).create("/m/a")
        users.restart()
        users.put("/m/a", "v")
        watch.events(1)
        self.assertIsNone(watch.create("/m/b"))
        self.assertEqual(watch.stream.error.code(), Code.UNAVAILABLE)
        # A client that keeps the token is refused, and does not reconnect for ever.
        self.assertIn("invalid auth token", client.watch().create("/m/b").reason)
        self.assertFalse(self.client(proxy.endpoint, users.login("app")).watch().create("/m/b").canceled)


if __name__ == "__main__":
    support.main()
