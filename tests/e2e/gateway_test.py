#!/usr/bin/env tests/python
"""`gatehouse-proxy gateway start`: connections go to members as they are.    gateway_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import errno
import hashlib
import os
import signal
import socket
import threading

from tests.e2e import support
from tests.e2e.support import Case, connect, read_all
from tests.lib import cluster
from tests.lib.cluster import try_ctl, wait_for

READY = "ready to proxy client requests"
MEGABYTES = 64


class AfterTheEnd(threading.Thread):
    """A server that reads to the end of what a client sends, and only then answers: how much it was, and its hash."""

    def __init__(self):
        super().__init__(daemon=True)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.start()

    def run(self):
        while True:
            with contextlib.suppress(OSError):
                client, _ = self.listener.accept()
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    @staticmethod
    def serve(client):
        with contextlib.suppress(OSError), client:
            hashed, size = hashlib.sha256(), 0
            while chunk := client.recv(1 << 20):
                hashed.update(chunk)
                size += len(chunk)
            client.sendall(f"{size} {hashed.hexdigest()}".encode())


class Gateway(Case):
    @classmethod
    def setUpClass(cls):
        cls.etcd = cluster.EtcdCluster(3, support.WORK / "members")
        cls.addClassCleanup(cls.etcd.stop)
        cls.etcd.start()
        cls.shared_daemons = cls.etcd.members

    def gateway(self, endpoints, *flags, program=None):
        """One that serves. Its own by default; `program`: stock etcd."""
        port = cluster.free_port()
        argv = [*(program or [support.PROXY]), "gateway", "start", f"--listen-addr=127.0.0.1:{port}",
                "--endpoints=" + ",".join(endpoints), *flags]
        daemon = self.daemon(*argv, name="gateway")
        daemon.port = port
        wait_for(lambda: daemon.check_alive() and READY in daemon.log(), "the gateway to serve")
        return daemon

    def with_metrics(self, endpoints, *flags):
        gateway = self.gateway(endpoints, f"--metrics-addr=127.0.0.1:{(port := cluster.free_port())}", *flags)
        gateway.metrics = lambda name, **labels: support.total(support.metrics(port, "/metrics"),
                                                               "gatehouse_gateway_" + name, **labels)
        gateway.health = lambda: cluster.http_get(port, "/health")
        return gateway

    def ask(self, port, content):
        """The answer that comes after the client has ended its direction; b"" where the connection ended before."""
        with connect(port) as client:
            try:
                client.sendall(content)
                client.shutdown(socket.SHUT_WR)
                return read_all(client)
            except OSError as ended:
                if ended.errno not in (errno.ECONNRESET, errno.EPIPE, errno.ENOTCONN):
                    raise
                return b""

    def answer_to(self, content):
        return f"{len(content)} {hashlib.sha256(content).hexdigest()}".encode()

    def test_etcdctl_through_it_while_members_go(self):
        gone = f"127.0.0.1:{cluster.free_port()}"
        gateway = self.with_metrics([gone, *self.etcd.endpoints], "--retry-delay=200ms")
        endpoint = f"127.0.0.1:{gateway.port}"
        for i in range(4):
            self.assertEqual(try_ctl(endpoint, "put", "k", str(i))[1].strip(), "OK")
        self.assertEqual(try_ctl(endpoint, "get", "k", "--print-value-only")[1].strip(), "3")
        self.assertGreaterEqual(gateway.metrics("dial_failures_total", endpoint=gone), 1)
        self.assertEqual(gateway.metrics("endpoint_active", endpoint=gone), 0)
        self.assertIn("deactivated endpoint", gateway.log())
        self.assertEqual(gateway.health()[0], 200)
        member = self.etcd.members[0]
        member.kill()
        try:
            # A leader may have gone; a linearizable read waits for the next one.
            for _ in range(6):
                wait_for(lambda: try_ctl(endpoint, "get", "k", "--print-value-only")[1].strip() == "3",
                         "an answer without one member")
        finally:
            member.start()
        wait_for(lambda: gateway.metrics("endpoint_active", endpoint=member.endpoint) == 1, "the member to be taken back")

    def test_a_client_may_end_its_direction_first(self):
        server = AfterTheEnd()
        content = os.urandom(1000)
        self.assertEqual(self.ask(self.gateway([server.endpoint]).port, content), self.answer_to(content))

    def test_etcds_gateway_loses_that_answer(self):
        """The weakness of which the test above shows the absence."""
        try:
            program = [str(cluster.server_binary(cluster.ETCD_37))]
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        server = AfterTheEnd()
        stock = self.gateway([server.endpoint], program=program)
        answers = [self.ask(stock.port, os.urandom(1000)) for _ in range(20)]
        self.assertIn(b"", answers)

    def test_much_in_both_directions(self):
        server = AfterTheEnd()
        gateway = self.with_metrics([server.endpoint])
        content = os.urandom(1 << 20) * MEGABYTES
        answers = [None] * 4
        def ask(i):
            answers[i] = self.ask(gateway.port, content)
        asking = [threading.Thread(target=ask, args=(i,)) for i in range(len(answers))]
        for thread in asking:
            thread.start()
        for thread in asking:
            thread.join()
        self.assertEqual(set(answers), {self.answer_to(content)})
        wait_for(lambda: gateway.metrics("connections") == 0, "the connections to end")
        self.assertEqual(gateway.metrics("received_bytes_total"), len(answers) * len(content))
        resident_kb = int(next(line.split()[1] for line in open(f"/proc/{gateway.process.pid}/status", encoding="ascii")
                               if line.startswith("VmHWM")))
        self.assertLess(resident_kb, 64 * 1024, "it held what the server had not taken")

    def test_silence_ends_a_connection(self):
        server = AfterTheEnd()
        gateway = self.with_metrics([server.endpoint], "--idle-timeout=300ms")
        with connect(gateway.port) as client:
            client.sendall(b"x")
            self.assertEqual(read_all(client), b"")
        wait_for(lambda: gateway.metrics("connections_idle_total") == 1, "the idle connection to be counted")

    def test_nobody_is_there(self):
        gone = f"127.0.0.1:{cluster.free_port()}"
        gateway = self.with_metrics([gone])
        self.assertEqual(self.ask(gateway.port, b"x"), b"")
        wait_for(lambda: gateway.metrics("connections_refused_total") == 1, "the refusal to be counted")
        self.assertEqual(gateway.health()[0], 503)

    def test_sigterm_lets_connections_end(self):
        server = AfterTheEnd()
        content = os.urandom(100000)
        gateway = self.gateway([server.endpoint], "--drain-timeout=15s")
        with connect(gateway.port) as client:
            client.sendall(content[:1000])
            wait_for(lambda: self.ask(gateway.port, b"y"), "the gateway to have joined connections")
            gateway.process.send_signal(signal.SIGTERM)
            wait_for(lambda: "received signal; shutting down" in gateway.log(), "the signal")
            with self.assertRaises(ConnectionError):  # the line is logged before the listener closes
                wait_for(lambda: connect(gateway.port).close(), "connections to be refused", 5)
            client.sendall(content[1000:])
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(read_all(client), self.answer_to(content))
        self.assertEqual(gateway.process.wait(10), 0)

    def test_sigterm_cuts_off_what_does_not_end(self):
        gateway = self.gateway([AfterTheEnd().endpoint], "--drain-timeout=200ms")
        with connect(gateway.port) as client:
            client.sendall(b"x")
            gateway.process.send_signal(signal.SIGTERM)
            self.assertEqual(gateway.process.wait(10), 0)
            with contextlib.suppress(ConnectionError):
                self.assertEqual(read_all(client), b"")

    def test_an_address_in_use(self):
        gateway = self.gateway(["127.0.0.1:1"])
        other = self.daemon(support.PROXY, "gateway", "start", f"--listen-addr=127.0.0.1:{gateway.port}")
        self.assertEqual(other.process.wait(10), 1)
        self.assertIn("address already in use", other.log())


if __name__ == "__main__":
    support.main()
