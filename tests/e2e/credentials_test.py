#!/usr/bin/env tests/python
"""What counts as credentials: a proxy's certificate, a password file, and a CA that clients and peers share."""

import pathlib
import re
import subprocess

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, RpcError, basic, fetch
from tests.e2e.route_tables_test import get_paths
from tests.lib import certificates, cluster
from tests.lib.cluster import GATEHOUSECTL


class ProxyCertificate(AuthCase):
    def outcomes(self, tls: certificates.Certificates | None) -> dict[str, bool]:
        """Whether each RPC and route serves an anonymous client of a proxy."""
        admin = self.users(tls=tls)
        admin.as_root("lease/grant", ID=7, TTL=600)
        flags = [f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}"] if tls else []
        proxy = self.proxy([admin.member.client_url], "--enable-v2", "--cors=*", *flags)
        channel, served = self.client(proxy.endpoint).channel, {}
        table = (cluster.ROOT / "etcd/rpcs.cc").read_text()
        for path in re.findall(r'\.path = "(?!.*/Watch")(.*?)"', table):
            try:
                served[path] = next(channel.unary_stream(path)(b"\x08\x07" if "Lease" in path else b"", 20), None) is not None
            except RpcError:
                served[path] = False
        for headers in ({}, {"Origin": "http://other.test"}):
            for path in re.findall(r'\.rest_path = "(/(?:lease|cluster|maintenance).*?)"', table):
                served[f"{path} {headers}"] = fetch(proxy.endpoint, f"/v3{path}", headers, {"ID": 7})[0] == 200
            for path in get_paths():
                served[f"{path} {headers}"] = fetch(proxy.endpoint, path, headers)[0] == 200
        self.assertEqual(admin.as_root("lease/leases")["leases"], [{"ID": "7"}])
        for path, body in (("/v3/lease/grant", {"TTL": 5}), ("/ui/members", None), ("/v2/members", None)):
            self.assertEqual(fetch(proxy.endpoint, path, basic("guest"), body)[0], 200, path)
        return served

    def test_it_gives_anonymous_clients_nothing(self) -> None:
        with_certificate = self.outcomes(certificates.make(self.scratch()))
        self.assertFalse(with_certificate["/etcdserverpb.Cluster/MemberList"])
        self.assertEqual(with_certificate.items() ^ self.outcomes(None).items(), set())


class PasswordFiles(AuthCase):
    def setUp(self) -> None:
        super().setUp()
        self.admin = self.users()

    def ctl(self, words: str, file: bytes, code: int = 0) -> bytes:
        done = subprocess.run([GATEHOUSECTL, f"--endpoints={self.admin.member.endpoint}", *words.split(" ")], input=file, capture_output=True, check=False)
        self.assertEqual(done.returncode, code, (words, file, done.stderr))
        return done.stderr

    def test_every_form_sets_the_same_password(self) -> None:
        for number, form in enumerate(("{}", "{}\n", "{}\r\n", "{}\r", "\ufeff{}\r\n")):
            for interactive in ("false", "true") if "\n" in form else ("false",):
                password = f"pä ss{number}{interactive}"
                file = form.format(password).encode()
                self.ctl(f"--user=root:secret user passwd app --interactive={interactive}", file * (2 if interactive == "true" else 1))
                self.admin.post("auth/authenticate", {}, {"name": "app", "password": password})
                self.ctl("--user=app get /k", file)
        self.assertIn(b"UTF-16", self.ctl("--user=root:secret user passwd app --interactive=false", "pw\r\n".encode("utf-16"), 128))

    def test_a_password_stored_with_its_line_end_still_works(self) -> None:
        for stored in ("pw\r", "\ufeffpw\r"):
            self.admin.as_root("auth/user/changepw", name="app", password=stored)
            self.ctl("--user=app get /k", f"{stored}\n".encode())
            self.ctl(f"--user=app:{stored} get /k", b"")
        self.assertIn(b"authentication failed", self.ctl("--user=app get /k", b"wrong\r\n", 2))


class SharedAuthority(AuthCase):
    def doctor(self, clients: certificates.Certificates, trusted: pathlib.Path, *flags: str) -> str:
        url, peer = (f"https://127.0.0.1:{cluster.free_port()}" for _ in range(2))
        for side, authority in (("", clients.ca), ("peer-", trusted)):
            flags += (f"--{side}cert-file={clients.cert}", f"--{side}key-file={clients.key}", f"--{side}trusted-ca-file={authority}")
        member = self.daemon(cluster.server_binary(cluster.OURS), f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                             f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", "--name=a", *flags, name="member")
        self.assert_logs(member, "serving client traffic", 30)
        code, out, err = cluster.command(GATEHOUSECTL, f"--endpoints={url}", f"--cacert={clients.ca}", f"--cert={clients.cert}",
                                         f"--key={clients.key}", "doctor")
        self.assertRegex(out, "1 of 1 voters", (code, err))
        return out

    def test_doctor_reports_it(self) -> None:
        clients, peers = (certificates.make(self.scratch()) for _ in range(2))
        both = self.scratch() / "both.pem"
        both.write_text(peers.ca.read_text() + clients.ca.read_text())
        self.assertRegex(self.doctor(clients, both), "note +tls .*share a CA")
        self.assertNotIn("share a CA", self.doctor(clients, peers.ca))
        self.assertNotIn("share a CA", self.doctor(clients, clients.ca, "--peer-cert-allowed-cn=peer"))


if __name__ == "__main__":
    support.main()
