#!/usr/bin/env tests/python
"""A proxy on sockets that systemd has opened.    socket_activation_test.py [--proxy PROGRAM] [TEST]"""

import os
import socket
import subprocess
import sys

from tests.e2e import support
from tests.e2e.upgrade_support import Load, UnixConnection, UpgradeCase, connection_to, request, resolves
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

ACTIVATE = "systemd-socket-activate"
# Unlike systemd-socket-activate, this leaves the sockets open in the test, as systemd does across restarts.
LAUNCHER = """
import fcntl, os, sys
copies = [fcntl.fcntl(int(fd), fcntl.F_DUPFD_CLOEXEC, 100) for fd in sys.argv[1].split()]
for target, fd in enumerate(copies, 3):
    os.dup2(fd, target)
os.execve(sys.argv[2], sys.argv[2:], {"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": str(len(copies))})
"""


class SocketActivation(UpgradeCase):
    def bound(self, port, kind=socket.SOCK_STREAM):
        sock = self.enterContext(socket.socket(socket.AF_INET, kind))
        sock.bind(("127.0.0.1", port))
        return sock

    def launch(self, *sockets):
        fds = [sock.fileno() for sock in sockets]
        process = subprocess.Popen([*cluster.DIE_WITH_PARENT, sys.executable, "-c", LAUNCHER, " ".join(map(str, fds)),
                                    self.program, f"--config-file={self.config}"], pass_fds=fds, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.kill)
        return process

    def test_sockets_get_their_roles_and_survive_upgrades(self):
        users = self.users()
        self.configure(users, listen_addr=None)
        self.start(ACTIVATE, f"-l{self.unix}", *(f"-l127.0.0.1:{port}" for port in (self.metrics, self.dns, self.port)))
        with self.load(users) as load:
            for _ in range(2):
                self.upgrade()
                load.advance()
        self.assertEqual([cluster.http_get(port, "/ui")[0] for port in (self.port, self.metrics)], [200, 404])
        self.assertEqual(self.first.log().count("listening for gRPC"), 3 * 2, "the default address must not be bound")
        request(UnixConnection(self.unix), "/livez")
        self.stop()
        self.assertTrue(self.unix.exists(), "the file belongs to systemd")

    def test_restarts_fail_no_request(self):
        self.configure(self.users(enabled=False), services_linger="10s")
        sockets = self.bound(self.port), self.bound(self.dns, socket.SOCK_DGRAM)
        sockets[0].listen()
        process, kept, key = self.launch(*sockets), connection_to(self.port), {"key": b64("/key")}
        grpc = self.client(f"127.0.0.1:{self.port}")
        with Load(grpc=lambda: grpc.put("/key", ""), keep_alive=lambda: request(kept, "/v3/kv/put", key),
                  new_connection=lambda: request(connection_to(self.port), "/v3/kv/put", key)) as load:
            for _ in range(3):
                load.advance()
                process.terminate()
                self.assertEqual(process.wait(15), 0)
                process = self.launch(*sockets)
            load.advance()
        wait_for(lambda: resolves(self.dns), "DNS on the activated socket")

    def test_unusable_sockets_are_named(self):
        self.configure(self.users())
        for kind, advice in ((socket.SOCK_STREAM, "Accept=no"), (socket.SOCK_DGRAM, "set --dns-addr")):
            process = self.launch(self.bound(0, kind))
            self.assertIn(advice, process.communicate(timeout=20)[1])
            self.assertEqual(process.returncode, 1)

    def test_sockets_of_another_process_are_ignored(self):
        self.configure(self.users())
        self.start(environment={"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": "2"})
        request(connection_to(self.port), "/readyz")

    def test_layer_4_gateway(self):
        address = f"127.0.0.1:{self.port}"
        self.daemon(ACTIVATE, "-l", address, self.program, "gateway", "start", f"--listen-addr={address}",
                    f"--endpoints={self.users().member.endpoint}")
        self.assertEqual(wait_for(lambda: cluster.http_get(self.port, "/version"), "the gateway")[0], 200)


if __name__ == "__main__":
    support.main()
