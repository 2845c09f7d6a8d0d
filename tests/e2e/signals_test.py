#!/usr/bin/env tests/python
"""Signals, and the programs as process 1 of a PID namespace.    signals_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import json
import os
import pathlib
import signal
import socket

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

AS_PROCESS_1 = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--pid", "--kill-child"]
TERMINATED = 128 + signal.SIGTERM


def children(parent: int) -> list[int]:
    """Including zombies."""
    found = []
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(stat.read_bytes().rpartition(b")")[2].split()[1]) == parent:
                found.append(int(stat.parent.name))
    return found


class MemberCase(support.Case):
    def member(self, *flags: str, other_peers: str = "") -> cluster.Member:
        """Not yet started."""
        ports = [cluster.free_port() for _ in range(3)]
        member = cluster.Member(cluster.server_binary(cluster.OURS), "m", ports, f"m=http://127.0.0.1:{ports[1]}{other_peers}",
                                self.scratch(), flags, None)
        self.keep(member)
        return member


class Hangup(MemberCase):
    def test_a_member_carries_on(self) -> None:
        member = self.member()
        member.start()
        member.process.send_signal(signal.SIGHUP)
        self.assertTrue(member.healthy())
        self.assertEqual(member.stop(), -signal.SIGTERM)

    def test_a_gateway_carries_on(self) -> None:
        gateway = self.daemon(support.PROXY, "gateway", "start", f"--endpoints=127.0.0.1:{cluster.free_port()}",
                              "--listen-addr=127.0.0.1:0")
        self.assert_logs(gateway, "ready to proxy client requests")
        gateway.process.send_signal(signal.SIGHUP)
        self.assertEqual(gateway.stop(), 0)


class Process1(MemberCase):
    def setUp(self) -> None:
        super().setUp()
        if cluster.command(*AS_PROCESS_1, "true")[0] != 0:
            self.skipTest("PID namespaces are not available")

    def terminate(self, daemon: cluster.Daemon) -> int:
        os.kill(children(daemon.process.pid)[0], signal.SIGTERM)
        return daemon.process.wait(cluster.STOP_TIMEOUT_S)

    def test_a_member_reaps_what_its_entry_script_left(self) -> None:
        member = self.member()
        member.argv[:0] = [*AS_PROCESS_1, "sh", "-c", '(sleep 600 &); exec "$@"', "sh"]
        member.start()
        (init,) = children(member.process.pid)
        (orphan,) = children(init)
        os.kill(orphan, signal.SIGKILL)
        wait_for(lambda: not children(init), "the orphan to be reaped", 20)
        self.assertEqual(self.terminate(member), 0)

    def test_a_proxy_reaps_orphans_and_keeps_the_status_of_its_checks(self) -> None:
        member = self.member()
        member.start()
        config = self.scratch() / "proxy.yaml"
        check = {"exec": ["sh", "-c", "(true &); echo >>runs; test ! -e fail || exit 7"], "interval": "100ms", "timeout": "1m", "fall": 1}
        config.write_text(json.dumps({"endpoints": [member.endpoint], "listen-addr": "127.0.0.1:0",
                                      "services": [{"name": "web", "port": 1, "check": check}]}))
        config.chmod(0o644)
        proxy = self.serving(*AS_PROCESS_1, support.PROXY, f"--config-file={config}")
        runs = proxy.directory / "runs"
        wait_for(lambda: runs.exists() and runs.stat().st_size >= 15, "the checks")
        (init,) = children(proxy.process.pid)
        earlier = set(children(init))
        wait_for(lambda: earlier.isdisjoint(children(init)), "the orphans to be reaped", 20)
        (proxy.directory / "fail").touch()
        self.assertIn("exit code 7", self.assert_logs(proxy, "is unhealthy"))
        self.assertEqual(self.terminate(proxy), 0)

    def test_sigterm_while_the_database_is_locked(self) -> None:
        member = self.member()
        member.start()
        second = self.daemon(*AS_PROCESS_1, *member.argv)
        self.assert_logs(second, "starting an etcd server")
        self.assertEqual(self.terminate(second), TERMINATED)

    def test_sigterm_while_waiting_for_the_cluster(self) -> None:
        member = self.member("--autopilot", other_peers=f",absent=http://127.0.0.1:{cluster.free_port()}")
        member.argv[:0] = AS_PROCESS_1
        member.spawn()
        wait_for(lambda: cluster.http_get(member.health_port, "/livez"), "the member to wait")
        self.assertEqual(self.terminate(member), 0)

    def test_sigterm_before_a_proxy_serves_and_during_a_command(self) -> None:
        config = self.scratch() / "pipe"
        os.mkfifo(config)
        proxy = self.daemon(*AS_PROCESS_1, support.PROXY, f"--config-file={config}")
        with config.open("w"):  # returns once the proxy is reading
            self.assertEqual(self.terminate(proxy), TERMINATED)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(cluster.START_TIMEOUT_S)
            tool = self.daemon(*AS_PROCESS_1, GATEHOUSECTL, f"--endpoints=127.0.0.1:{silent.getsockname()[1]}", "--dial-timeout=1m", "watch", "a")
            with silent.accept()[0]:
                self.assertEqual(self.terminate(tool), TERMINATED)

    def test_the_tool_keeps_the_status_of_its_command(self) -> None:
        member = self.member()
        member.start()
        orphan_is_reaped = 'orphan=$(sleep 0.1 & echo $!); while kill -0 "$orphan"; do sleep 0.1; done; exit 7'
        code, _, error = cluster.command(*AS_PROCESS_1, GATEHOUSECTL, f"--endpoints={member.endpoint}", "lock", "a", "--",
                                         "sh", "-c", orphan_is_reaped)
        self.assertEqual(code, 7, error)


if __name__ == "__main__":
    support.main()
