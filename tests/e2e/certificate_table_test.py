#!/usr/bin/env tests/python
"""One table of certificate chains against etcd 3.7 and both TLS engines.    certificate_table_test.py [--proxy PROGRAM] [TEST]"""

import concurrent.futures
import functools
import pathlib
import socket
import ssl

from tests.e2e import pki, support
from tests.e2e.certificate_cases import Row, Table
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL

REJECTED = "rejected connection"
LOGGED_REFUSALS = 5  # then the log is rate limited
table = functools.cache(Table)


def completes_handshake(listener: socket.socket, row: Row) -> bool:
    context = pki.presenting(row.chain, server=True)
    context.set_alpn_protocols(["h2", "http/1.1"])
    listener.settimeout(cluster.START_TIMEOUT_S)
    with listener, listener.accept()[0] as connection:
        connection.settimeout(cluster.START_TIMEOUT_S)
        try:
            context.wrap_socket(connection, server_side=True).close()
        except (ssl.SSLError, ConnectionError):
            return False
    return True


class Verdicts(support.Case):
    maxDiff = None

    def etcd(self) -> pathlib.Path:
        try:
            return cluster.server_binary(cluster.ETCD_37)
        except cluster.NotHere as why:
            self.skipTest(str(why))

    def check_listeners(self, engine: str, program: pathlib.Path) -> None:
        member = pki.Member(self, program, table().leaf()[0], table().trusted_file, revoked=table().crl_file)
        member.start()
        wrong = []
        for row in table().rows:
            context = pki.presenting(row.chain)
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                context.maximum_version = version
                for side, port in member.ports.items():
                    refusal = pki.refusal(port, context)
                    if (not refusal) != row.expected(engine):
                        wrong.append(f"{row.name}, {side} port, up to {version.name}: {refusal or 'accepted'}")
        self.assertEqual(wrong, [])

    def check_dialer(self, engine: str, *command: object) -> None:
        """The program gets one endpoint per row."""
        rows = table().rows
        listeners = [socket.create_server(("127.0.0.1", cluster.free_port())) for _ in rows]
        endpoints = ",".join(f"https://127.0.0.1:{listener.getsockname()[1]}" for listener in listeners)
        with concurrent.futures.ThreadPoolExecutor(len(rows)) as pool:
            verdicts = pool.map(completes_handshake, listeners, rows)
            self.daemon(*command, f"--endpoints={endpoints}", f"--cacert={table().trusted_file}")
            wrong = [(row.name, got) for row, got in zip(rows, verdicts, strict=True) if got != row.expected(engine, server=True)]
        self.assertEqual(wrong, [])

    def test_etcd_listens(self) -> None:
        self.check_listeners("etcd", self.etcd())

    def test_openssl_listens(self) -> None:
        self.check_listeners("openssl", pki.member_program("openssl"))

    def test_mbedtls_listens(self) -> None:
        self.check_listeners("mbedtls", pki.member_program("mbedtls"))

    def test_etcdctl_dials(self) -> None:
        self.check_dialer("etcd", self.etcd().with_name("etcdctl"), "--dial-timeout=60s", "--command-timeout=60s", "get", "k")

    def test_gatehousectl_dials(self) -> None:
        self.check_dialer("openssl", GATEHOUSECTL, "--dial-timeout=60s", "--command-timeout=60s", "get", "k")

    def test_proxies_dial(self) -> None:
        for engine in pki.ENGINES:
            with self.subTest(engine):
                self.check_dialer(engine, pki.proxy_program(engine), "grpc-proxy", "start",
                                  f"--listen-addr=127.0.0.1:{cluster.free_port()}")

    def test_mbedtls_says_what_it_cannot_check(self) -> None:
        member = pki.Member(self, pki.member_program("mbedtls"), table().leaf()[0], table().trusted_file)
        member.start()
        self.assertRegex(member.log(), "not trusted: .*nameConstraints.*OpenSSL build")
        self.assertRegex(member.log(), "not trusted: .*Ed25519.*OpenSSL build")

        def check(row: Row) -> None:
            before = member.log().count(REJECTED)
            self.assertTrue(pki.refusal(member.ports["client"], pki.presenting(row.chain)))
            support.wait_for(lambda: member.log().count(REJECTED) > before, "the refusal in the log")
            self.assertRegex(member.log().rpartition(REJECTED)[2], row.mbedtls)

        for row in (row for row in table().rows if row.mbedtls and row.accepted):
            if member.log().count(REJECTED) == LOGGED_REFUSALS:
                member.kill()
                member.start()
            with self.subTest(row.name):
                check(row)

    def test_a_peer_with_another_name_gets_bad_certificate(self) -> None:
        allowed, other = (pki.issue(table().root, pki.LOOPBACK, name=name) for name in ("allowed", "other"))
        context = pki.presenting([other])
        context.maximum_version = ssl.TLSVersion.TLSv1_2  # the alert then arrives during the handshake
        for engine in (*pki.ENGINES, "etcd"):
            with self.subTest(engine):
                program = self.etcd() if engine == "etcd" else pki.member_program(engine)
                member = pki.Member(self, program, allowed, table().root.file, "--peer-cert-allowed-cn=allowed")
                member.start()
                self.assertEqual(pki.refusal(member.ports["peer"], pki.presenting([allowed])), "")
                self.assertIn("alert bad certificate", pki.refusal(member.ports["peer"], context))
                self.assert_logs(member, "client certificate authentication failed")

    def test_own_certificates_that_only_openssl_serves(self) -> None:
        root = pki.issue(None, pki.CA, "nameConstraints=critical,permitted;IP:127.0.0.0/255.0.0.0")
        own = pki.issue(root, pki.LOOPBACK, key="ed25519")
        member = pki.Member(self, pki.member_program("openssl"), own, root.file, "--tls-min-version=TLS1.3")
        member.start()
        code, _, error = cluster.command(GATEHOUSECTL, f"--endpoints={member.endpoint}", f"--cacert={root.file}", f"--cert={own.file}",
                                         f"--key={own.key}", "put", "k", "v")
        self.assertEqual(code, 0, error)
        context = pki.presenting([own])
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        self.assertIn("protocol version", pki.refusal(member.ports["peer"], context))

        code, out, error = cluster.command(*pki.Member(self, pki.member_program("mbedtls"), own, root.file).argv, "--check-config")
        self.assertNotEqual(code, 0)
        self.assertRegex(out + error, f"{own.file}.*Ed25519.*OpenSSL build")
        self.assertRegex(out + error, f"{root.file}.*nameConstraints.*OpenSSL build")

    def test_a_unix_socket_is_verified_by_the_host_in_its_name(self) -> None:
        own = pki.issue(table().root, "subjectAltName=DNS:a.test,DNS:localhost")
        for name, accepted in (("a.test:1", True), ("b.test:1", False), ("localhost:1", True), ("etcd.sock", True)):
            path = self.scratch() / name
            listener = socket.create_server(str(path), family=socket.AF_UNIX)
            self.daemon(GATEHOUSECTL, f"--endpoints=unixs://{path}", f"--cacert={table().root.file}", "--dial-timeout=60s", "get", "k")
            self.assertEqual(completes_handshake(listener, Row(name, accepted, [own])), accepted, name)

    def test_version_names_the_engine(self) -> None:
        for engine, name in zip(pki.ENGINES, ("mbed TLS", "OpenSSL"), strict=True):
            for program in (pki.member_program(engine), pki.proxy_program(engine)):
                self.assertRegex(cluster.command(program, "--version")[1], rf"\nTLS: {name} \d")


if __name__ == "__main__":
    support.main()
