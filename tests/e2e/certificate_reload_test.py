#!/usr/bin/env tests/python
"""CAs, CRLs and certificates that change under running servers.    certificate_reload_test.py [--proxy PROGRAM] [TEST]

A member and a proxy of each TLS engine share one set of files, so that they wait for each change together.
"""

import concurrent.futures
import http.client
import socket
import ssl
import time

from tests.e2e import pki, support
from tests.lib import cluster
from tests.lib.cluster import wait_for

DAY_S = 24 * 3600
DISTRIBUTION_POINT = "issuingDistributionPoint=critical,@point\n[point]\nfullname=URI:http://crl.test/1"
DELTA = "2.5.29.27=critical,DER:020101"


class Reload(support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.root = pki.issue(None, pki.CA, name="root", days=100)
        self.own, self.good, self.first, self.second = (pki.issue(self.root, pki.LOOPBACK) for _ in range(4))
        self.crl = pki.crl(self.root, [self.first])
        self.members, self.ports = {}, []
        self.pages = []  # (engine, port, path, use)
        for engine in pki.ENGINES:
            member = self.members[engine] = pki.Member(self, pki.member_program(engine), self.own, self.root.file, revoked=self.crl)
            member.start()
            port, metrics_port = cluster.free_port(), cluster.free_port()
            self.serving(pki.proxy_program(engine), "grpc-proxy", "start", f"--endpoints=https://{member.endpoint}",
                         f"--listen-addr=127.0.0.1:{port}", f"--metrics-addr=http://127.0.0.1:{metrics_port}",
                         f"--cert-file={self.own.file}", f"--key-file={self.own.key}", f"--trusted-ca-file={self.root.file}",
                         f"--client-crl-file={self.crl}", f"--cacert={self.root.file}")
            self.ports += [*member.ports.values(), port]
            self.pages += [(engine, member.health_port, "/metrics", use) for use in ("client", "peer", "peer-dial")]
            self.pages += [(engine, metrics_port, "/proxy/metrics", use) for use in ("client", "member-dial")]

    def admitted(self, client: pki.Certificate) -> set[bool]:
        context = pki.presenting([client])
        return {not pki.refusal(port, context) for port in self.ports}

    def served(self) -> set[str]:
        found = set()
        for port in self.ports:
            with pki.presenting([self.good]).wrap_socket(socket.create_connection(("127.0.0.1", port), 20)) as connection:
                found.add(ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b""))
        return found

    def gauges(self, name: str, kind: str, only: str = "") -> set[float]:
        """The values of all series that must exist."""
        file = {"certificate": self.own.file, "ca": self.root.file, "crl": self.crl}[kind]
        unused = {"certificate": ["member-dial"], "ca": [], "crl": ["member-dial"]}[kind]
        return {support.metrics(port, path)[f'gatehouse_tls_{name}{{file="{file}",kind="{kind}",use="{use}"}}']
                for engine, port, path, use in self.pages if use not in unused and only in ("", engine)}

    def loaded(self, kind: str, only: str = "") -> set[float]:
        return self.gauges("last_reload_successful", kind, only)

    def days_left(self, kind: str) -> set[int]:
        return {round((expiry - time.time()) / DAY_S) for expiry in self.gauges("expiry_timestamp_seconds", kind)}

    def test_a_crl_with_a_distribution_point_revokes(self) -> None:
        self.assertEqual((self.admitted(self.first), self.admitted(self.second)), ({False}, {True}))
        pki.crl(self.root, [self.second], DISTRIBUTION_POINT, days=5).replace(self.crl)
        wait_for(lambda: self.admitted(self.second) == {False}, "the revocation", 30)
        self.assertEqual(self.admitted(self.first), {True})
        self.assertEqual(self.loaded("crl"), {1})
        self.assertEqual([self.days_left(kind) for kind in ("certificate", "ca", "crl")], [{30}, {100}, {5}])

    def test_a_proxy_exports_the_expiry_of_what_it_sees(self) -> None:
        def days_left(ports: list[int], use: str) -> set[int]:
            expiries = [support.total(support.metrics(port), "gatehouse_tls_expiry_timestamp_seconds", kind="remote", use=use) for port in ports]
            return {round(min(expiry - time.time(), 1000 * DAY_S) / DAY_S) for expiry in expiries}

        for days in (20, 25):  # a renewal replaces the earlier certificate
            self.assertEqual(self.admitted(pki.issue(self.root, pki.LOOPBACK, name="team", days=days)), {True})
            self.assertEqual(days_left([port for _, port, _, use in self.pages if use == "member-dial"], "client"), {days})
        own, proxies = pki.issue(self.root, pki.LOOPBACK, name="/O=proxy", days=50), []
        for engine, member in self.members.items():
            proxies.append(port := cluster.free_port())
            self.serving(pki.proxy_program(engine), "grpc-proxy", "start", f"--endpoints=https://{member.endpoint}",
                         f"--listen-addr=127.0.0.1:{port}", f"--cert={own.file}", f"--key={own.key}", f"--cacert={self.root.file}")
        wait_for(lambda: days_left(proxies, "member-dial") == {30}, "the members' certificate")

    def connect(self, client: pki.Certificate) -> list[http.client.HTTPSConnection]:
        connections = [http.client.HTTPSConnection("127.0.0.1", port, context=pki.presenting([client]), timeout=30)
                       for port in self.ports]
        for connection in connections:
            self.addCleanup(connection.close)
            connection.connect()
            connection.auto_open = 0
        self.assertEqual(self.answering(connections), {True})
        return connections

    def answering(self, connections: list[http.client.HTTPSConnection]) -> set[bool]:
        def answers(connection: http.client.HTTPSConnection) -> bool:
            try:
                connection.request("GET", "/version")
                return bool(connection.getresponse().read())
            except (http.client.HTTPException, ssl.SSLError, ConnectionError):
                return False

        # OpenSSL keeps errors per thread, and Python would report one connection's for the next.
        found = set()
        for connection in connections:
            with concurrent.futures.ThreadPoolExecutor(1) as thread:
                found.add(thread.submit(answers, connection).result())
        return found

    def assert_closes(self, closed: list[http.client.HTTPSConnection], kept: list[http.client.HTTPSConnection]) -> None:
        """Both stay in use, because a peer port closes idle connections anyway."""
        wait_for(lambda: (self.answering(closed), self.answering(kept)) == ({False}, {True}), "some connections to close", 30)

    def test_a_revocation_closes_the_connections_that_it_refuses(self) -> None:
        revoked, kept = self.connect(self.second), self.connect(self.good)
        pki.crl(self.root, [self.second]).replace(self.crl)
        self.assert_closes(revoked, kept)

    def test_a_removed_ca_loses_its_connections_and_a_renewed_one_keeps_them(self) -> None:
        namesake = pki.issue(None, pki.CA, name="root")
        client = pki.issue(namesake, pki.LOOPBACK)
        renewed = pki.issue(None, pki.CA, name="root", key=self.root.key, days=200)
        pki.bundle([self.root, namesake]).replace(self.root.file)
        wait_for(lambda: self.admitted(client) == {True}, "the second CA", 30)
        removed, kept = self.connect(client), self.connect(self.good)
        renewed.file.replace(self.root.file)
        self.assert_closes(removed, kept)

    def test_a_proxy_leaves_a_member_whose_ca_is_removed(self) -> None:
        trusted, proxies = pki.bundle([self.root]), []
        own = pki.issue(self.root, pki.LOOPBACK, name="/O=proxy")  # without a common name
        for engine, member in self.members.items():
            proxies.append(port := cluster.free_port())
            self.serving(pki.proxy_program(engine), "grpc-proxy", "start", f"--endpoints=https://{member.endpoint}",
                         f"--listen-addr=127.0.0.1:{port}", f"--cert={own.file}", f"--key={own.key}",
                         f"--cacert={trusted}")
            wait_for(lambda port=port: support.put(port, "k", "v")[0] == 200, "a write")
        pki.issue(None, pki.CA).file.replace(trusted)
        for port in proxies:
            wait_for(lambda port=port: support.put(port, "k", "v")[0] != 200, "the connection to be closed", 20)

    def test_one_broken_file_blocks_no_other(self) -> None:
        pki.write(b"not a CRL").replace(self.crl)
        pki.issue(self.root, pki.LOOPBACK, key=self.own.key, days=60).file.replace(self.own.file)
        renewed = {self.own.file.read_text()}
        wait_for(lambda: self.served() == renewed, "the renewed certificate", 30)
        self.assertEqual(self.admitted(self.first), {False})
        self.assertEqual((self.loaded("crl"), self.loaded("certificate"), self.days_left("certificate")), ({0}, {1}, {60}))

        pki.write(b"not a key").replace(self.own.key)
        pki.crl(self.root, [self.second]).replace(self.crl)
        wait_for(lambda: self.admitted(self.second) == {False}, "the revocation", 30)
        self.assertEqual(self.served(), renewed)
        self.assertEqual((self.loaded("crl"), self.loaded("certificate")), ({1}, {0}))

    def test_an_unsupported_crl_still_revokes(self) -> None:
        pki.crl(self.root, [self.second], DELTA).replace(self.crl)
        wait_for(lambda: self.admitted(self.second) == {False}, "the revocation", 30)
        self.assertEqual(self.admitted(self.good), {True})
        self.assertEqual((self.loaded("crl", "mbedtls"), self.loaded("crl", "openssl")), ({0}, {1}))
        member = self.members["mbedtls"]
        self.assertTrue(pki.refusal(member.ports["client"], pki.presenting([self.first])))
        self.assertIn("OpenSSL build", self.assert_logs(member, "deltaCRLIndicator"))
        member.kill()
        with self.assertRaisesRegex(cluster.StartError, "deltaCRLIndicator.*OpenSSL build"):
            member.start()


if __name__ == "__main__":
    support.main()
