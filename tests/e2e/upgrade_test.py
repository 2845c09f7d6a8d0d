#!/usr/bin/env tests/python
"""Handing a proxy's sockets and services to a new process.    upgrade_test.py [--proxy PROGRAM] [TEST]"""

import json
import os
import re
import select
import signal
import socket
import subprocess

from tests.e2e import support
from tests.e2e.auth_support import Code, etcd_grpc
from tests.e2e.upgrade_support import UpgradeCase, connection_to, request, resolves, running
from tests.lib import cluster, dns_message
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

RECORD = "/skydns/local/cluster/web/one"


def created(users, key):
    """The revision that created the key; it changes if the key is ever deleted."""
    return users.as_root("kv/range", key=b64(key)).get("kvs", [{}])[0].get("create_revision")


class Upgrade(UpgradeCase):
    def assert_upgrade_fails(self, reason):
        code, _, err = cluster.command(support.PROXY, "upgrade", self.pid)
        self.assertEqual(code, 1, err)
        self.assertRegex(err, "was not replaced.*" + reason)
        for pid in re.findall(r"as process (\d+)", err):
            wait_for(lambda pid=pid: not os.path.exists(f"/proc/{pid}"), "the failed process to be reaped")

    def blocked_lock(self, users):
        """Starts a call through the proxy, and returns a function that lets it finish and checks its response."""
        held = users.as_root("lock/lock", name=b64("/lock"))
        waiting = connection_to(self.port)
        waiting.request("POST", "/v3/lock/lock", json.dumps({"name": b64("/lock")}))
        wait_for(lambda: users.as_root("kv/range", key=b64("/lock/"), range_end=b64("/lock0"))["count"] == "2", "the waiter")

        def finish():
            users.as_root("lock/unlock", key=held["key"])
            self.assertEqual(waiting.getresponse().status, 200)
            waiting.close()
        return finish

    def test_ten_upgrades_under_load(self):
        users = self.users()
        self.configure(users, services_ttl="5s", resolver_prefix="/proxies", resolver_ttl=5, advertise_client_url="here:1")
        self.start()
        records = {key: wait_for(lambda key=key: created(users, key), key) for key in (RECORD, "/proxies/here:1")}
        replaced = []
        with self.load(users) as load:
            for _ in range(10):
                load.advance()
                replaced.append(self.upgrade())
            wait_for(lambda: not any(map(running, replaced)), "the old processes to exit")
            load.advance()
        print(dict(load.counts))
        self.assertEqual(self.first.process.wait(), 0)
        wait_for(lambda: len(users.as_root("lease/leases")["leases"]) == 3, "the old processes' leases to expire")
        self.assertEqual({key: created(users, key) for key in records}, records)
        self.stop()
        self.assertFalse(self.unix.exists())
        self.assertEqual([created(users, key) for key in records], [None, None])
        self.assertEqual(self.first.log().count("stopped gRPC proxy"), 11)

    def test_services_survive_an_upgrade_during_nospace(self):
        users = self.users(enabled=False)
        self.configure(users, services_ttl="5s")
        self.start()
        revision = wait_for(lambda: created(users, RECORD), "the record")
        clock = users.as_root("lease/grant", TTL=9)["ID"]
        users.as_root("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        self.upgrade()
        wait_for(lambda: {"ID": clock} not in users.as_root("lease/leases").get("leases", []), "the services' TTL to pass")
        self.assertEqual(created(users, RECORD), revision)
        connection = connection_to(self.port)
        connection.request("PUT", "/local/services/web/drain?instance=one")
        self.assertEqual(connection.getresponse().status // 100, 2)
        wait_for(lambda: not created(users, RECORD), "the drained service to leave")

    def test_failed_upgrades_leave_the_old_process_serving(self):
        users = self.users()
        self.configure(users, upgrade_timeout="2s")
        self.start()
        revision = created(users, RECORD)
        with self.load(users) as load:
            self.program.unlink()
            self.assert_upgrade_fails("No such file")
            for script, reason in (("exit 7", "status 7"), ("kill -9 $$", "signal 9"), ("exec sleep 60", "--upgrade-timeout"),
                                   ("echo 'ready ' >&3; grep -q ^commit <&3; exit 8", "status 8")):
                self.install(script)
                self.assert_upgrade_fails(reason)
            self.install()
            for change, reason in (({"threads": "many"}, "threads"), ({"user": "app:wrong"}, "accept --user"),
                                   ({"metrics_addr": users.member.client_url}, "address already in use")):
                self.configure(users, **change)
                self.assert_upgrade_fails(reason)
            load.advance()
        self.assertTrue(self.unix.exists())
        self.assertEqual(support.metrics(self.port)["gatehouse_proxy_upgrade_failures_total"], 8)
        self.assertEqual(created(users, RECORD), revision)
        self.stop()
        self.assertIsNone(created(users, RECORD), "the old process must have resumed its services")

    def test_a_wrong_password_that_the_old_process_has_reloaded_fails_the_upgrade(self):
        users = self.users()
        self.configure(users, upgrade_timeout="2s")
        self.start()
        self.configure(users, user="app:wrong", mirror=None, dns_addr=None, dns_zones=None, dns_public=None, mirror_dir=None)
        self.assert_logs(self.first, "the members do not let the proxy sign in")
        self.assert_upgrade_fails("accept --user")

    def test_dns_queries_are_left_to_the_old_process_until_the_takeover(self):
        self.configure(self.users(), services_ttl="60s")
        self.start()
        gate = self.home / "gate"
        self.install(f'until [ -e {gate} ]; do sleep 0.05; done; exec {support.PROXY} "$@"')
        os.kill(self.pid, signal.SIGUSR2)
        successor = int(wait_for(lambda: re.search(r" as process (\d+)", self.first.log()), "the new process")[1])
        # The loop that accepts this connection has then sent everything that the new process needs to open its listeners.
        request(connection_to(self.port), "/livez")
        self.first.pause()
        gate.touch()
        wait_for(lambda: self.first.log().count("listening for metrics requests") == 2, "the new process's last listener")

        query = dns_message.question("web.cluster.local")
        tcp, udp = self.enterContext(support.connect(self.dns)), self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        udp.settimeout(support.CALL_TIMEOUT_S)
        udp.sendto(query, ("127.0.0.1", self.dns))
        tcp.sendall(len(query).to_bytes(2) + query)
        self.assertEqual(select.select([tcp, udp], [], [], 0.5)[0], [], "the new process answered before it took over")
        os.kill(successor, signal.SIGKILL)
        self.first.resume()
        for answer in (udp.recv(512), tcp.recv(512)[2:]):
            self.assertEndsWith(answer, socket.inet_aton("127.0.0.1"))

    def test_a_file_that_the_new_process_refuses_leaves_the_old_one_serving(self):
        users = self.users()
        self.configure(users)
        self.start()
        with self.load(users) as load:
            for change, reason in (({"namespce": "/team/"}, "namespce: unknown key"), ({"max_stale": 60}, "max-stale: 60 needs a unit")):
                self.configure(users, **change)
                code, out, _ = cluster.command(support.PROXY, f"--config-file={self.config}", "--check-config")
                self.assertEqual((code, reason in out), (1, True), out)
                self.assert_upgrade_fails(reason)
                load.advance()
            self.configure(users)
            self.upgrade()
            load.advance()

    def test_a_rejected_declaration_is_reported_and_fails_the_upgrade(self):
        users = self.users()
        directory, source = self.home / "services.d", self.home / "template"
        self.configure(users, services_dir=str(directory))
        self.start()
        revision = created(users, RECORD)
        source.write_text("{{key.a}}")
        web = {"name": "web", "instance": "one", "port": 80}
        template = {"source": str(source), "destination": str(self.home / "out"), "keys": "/app/"}

        def readiness():
            return cluster.http_get(self.port, "/readyz?verbose")[1].decode()

        for change, reason in (({"services": [web | {"check": {"intervall": "1s"}}]}, "intervall: unknown key"),
                               ({"templates": [template | {"strict": True}]}, "strict: unknown key")):
            self.configure(users, services_dir=str(directory), **change)
            self.assert_upgrade_fails(reason)
        problem = f"declaration rejected: {self.config}:1"
        wait_for(lambda: f"[!]{problem}\n" in readiness(), "the problem")
        code, out, _ = cluster.try_ctl(f"127.0.0.1:{self.port}", "doctor", "--user=root:secret", program=cluster.GATEHOUSECTL)
        self.assertEqual((code, problem in out), (1, True), out)

        self.configure(users, services_dir=str(directory))
        wait_for(lambda: "[!]" not in readiness(), "the end of the problem")
        self.upgrade()  # the directory need not exist
        directory.mkdir()
        (directory / "db.yaml").write_text("services: [{name: db, prot: 1}]")
        self.assert_upgrade_fails("db.yaml:1: .*prot: unknown key")
        self.assertEqual(created(users, RECORD), revision)

    def test_waits_for_the_mirrors(self):
        users = self.users()
        self.configure(users)
        self.start()
        users.member.pause()
        os.kill(self.pid, signal.SIGUSR2)
        self.assert_logs(self.first, r'mirror \"/skydns/\"')
        self.assertIn("another upgrade is in progress", cluster.command(support.PROXY, "upgrade", self.pid)[2])
        self.assertTrue(all(resolves(self.dns) for _ in range(50)))
        self.assertNotIn("upgrade complete", self.first.log())
        users.member.resume()
        self.assertEqual(self.first.process.wait(20), 0)
        self.assertTrue(resolves(self.dns))

    def test_stopping_abandons_the_upgrade(self):
        self.configure(self.users())
        self.start()
        self.install("exec sleep 60")
        os.kill(self.pid, signal.SIGUSR2)
        child = re.search(r"as process (\d+)", self.assert_logs(self.first, "as process"))[1]
        self.assertEqual(self.first.stop(), 0)
        wait_for(lambda: not running(child), "the new process to end")

    def test_old_process_does_not_hide_a_crash_from_the_service_manager(self):
        self.configure(self.users(enabled=False), drain_timeout="60s")
        self.start()
        self.addCleanup(support.RestWatch(self.port, "/key").close)
        self.upgrade()
        os.kill(self.pid, signal.SIGKILL)
        self.first.process.wait(10)
        self.assertIn("failed after taking over", self.first.log())

    def test_open_connections_are_served(self):
        users = self.users(enabled=False)
        self.configure(users, drain_timeout="4s")
        self.start()
        idle, silent = connection_to(self.port), connection_to(self.port)
        silent.connect()
        request(idle, "/readyz")
        watch, finish = support.RestWatch(self.port, "/app/key"), self.blocked_lock(users)
        self.upgrade()
        self.assertEqual(request(silent, "/readyz").getheader("connection"), "close")
        finish()
        users.put("/app/key", "after")
        self.assertIn(b64("after"), json.dumps(watch.read()))
        idle.request("PUT", "/local/services/web/drain?instance=one")
        drained = idle.getresponse()
        self.assertEqual((drained.status // 100, drained.will_close), (2, True))
        wait_for(lambda: not created(users, RECORD), "the new process to apply a drain that the old one received")
        self.assertEqual(list(watch.read()["result"]), ["header"])  # the resume point
        self.assertIn("server stopped", json.dumps(watch.read()))
        self.assertEqual(self.first.process.wait(10), 0)
        users.put("/app/key", "saved by the new process")
        support.get(self.port, "/app/key")
        self.stop()
        self.assertIn(b"saved by the new process", b"".join(file.read_bytes() for file in (self.home / "mirrors").iterdir()))

    def test_many_streams_end_in_waves(self):
        users = self.users(enabled=False)
        self.configure(users, threads=1, drain_timeout="4s")
        self.start()
        client = self.client(f"127.0.0.1:{self.port}")
        renewal = etcd_grpc.message(f1=client.grant(300))
        watches, renewals = [client.watch() for _ in range(130)], [client.stream(etcd_grpc.KEEP_ALIVE) for _ in range(130)]
        for watch, stream in zip(watches, renewals, strict=True):
            stream.send(renewal)
            self.assertTrue(watch.create("/k").created and stream.receive())
        kinds, seen = ([watch.stream for watch in watches], renewals), set()

        def all_ended():
            seen.add(ended := tuple(sum(stream.error is not None for stream in kind) for kind in kinds))
            return ended == (130, 130)
        self.upgrade()
        wait_for(all_ended, "the streams to end")
        self.assertIn((65, 65), seen)
        self.assertEqual({stream.error.code() for kind in kinds for stream in kind}, {Code.UNAVAILABLE})

    def test_listeners_follow_the_configuration(self):
        users = self.users()
        dead = [{"name": "dead", "hosts": ["dead"], "endpoints": [f"127.0.0.1:{cluster.free_port()}"]}]
        kept, removed, added = [f"127.0.0.1:{self.port}"], cluster.free_port(), cluster.free_port()
        self.configure(users, routes=dead, metrics_addr="http://127.0.0.1:0", listen_addr=[*kept, f"127.0.0.1:{removed}"])
        self.start()
        ephemeral = int(json.loads(self.assert_logs(self.first, "for metrics requests"))["address"].rpartition(":")[2])
        self.configure(users, routes=dead, metrics_addr="http://127.0.0.1:0", listen_addr=[*kept, f"127.0.0.1:{added}"])
        self.upgrade()
        for port in (self.port, added, ephemeral):
            request(connection_to(port), "/livez")
        self.assertRaises(ConnectionRefusedError, support.connect, removed)

    def test_service_manager_follows_the_new_process(self):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(self.home / "notify"))
        manager.settimeout(support.CALL_TIMEOUT_S)
        self.configure(self.users())
        self.start("sh", "-c", 'WATCHDOG_PID=$$ exec "$@"', "sh",
                   environment={"NOTIFY_SOCKET": manager.getsockname(), "WATCHDOG_USEC": "4000000"})
        self.assertEqual(manager.recv(100), b"READY=1")
        self.upgrade()
        self.assertEqual(next(m for m in iter(lambda: manager.recv(100), b"") if m != b"WATCHDOG=1"), b"MAINPID=%d" % self.pid)
        self.assertEqual(manager.recv(100), b"WATCHDOG=1")

    def test_a_new_proxy_starts_while_the_old_one_drains(self):
        users = self.users(enabled=False)
        self.configure(users)
        self.start()
        old, slow, body = self.first, connection_to(self.port), json.dumps({"key": b64("/slow")}).encode()
        self.addCleanup(slow.close)
        slow.request("POST", "/v3/kv/put", headers={"Content-Length": len(body), "Expect": "100-continue"})
        self.assertIn(b" 100 ", slow.sock.recv(100))
        old.process.terminate()
        wait_for(lambda: not cluster.http_get(self.port, "/livez"), "the listener to close")
        self.start()
        self.assertRaises(subprocess.TimeoutExpired, old.process.wait, 1.5)
        slow.send(body)
        self.assertEqual(slow.getresponse().status, 200)
        self.assertEqual(old.process.wait(10), 0)
        self.assertTrue(self.unix.exists())

    def test_command_leaves_other_programs_alone(self):
        other = self.daemon("sleep", "60")
        self.assertEqual(cluster.command(support.PROXY, "upgrade", other.process.pid)[0], 3)
        self.assertEqual(cluster.command(support.PROXY, "upgrade", "soon")[0], 2)
        self.assertTrue(other.alive())


if __name__ == "__main__":
    support.main()
