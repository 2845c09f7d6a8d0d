"""gatehousectl cert, checked with the openssl program. setup_test.py runs a cluster on its certificates."""

import ssl
import subprocess
import time

from tests.e2e import pki, support
from tests.lib.cluster import GATEHOUSECTL

CA = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")


class Cert(support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.dir = self.scratch() / "pki"

    def cert(self, *words: object, code: int = 0) -> str:
        done = subprocess.run([GATEHOUSECTL, "cert", "--dir", self.dir, *map(str, words)], capture_output=True, text=True, umask=0, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def files(self, pattern: str = "[!.]*") -> dict[str, bytes]:
        return {file.name: file.read_bytes() for file in self.dir.glob(pattern)}

    def verifies(self, name: str, ca: object, purpose: str = "sslclient") -> bool:
        return subprocess.run(["openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", str(ca), "-untrusted", name, name],
                              cwd=self.dir, capture_output=True, check=False).returncode == 0

    def test_kinds(self) -> None:
        self.cert("create-ca")
        for kind in ("member", "peer", "proxy", "client"):
            self.cert("issue", kind, "root", *([] if kind == "client" else ["--hosts=::1,*.example.com"]))
            name = f"{kind}-root.crt"
            self.assertEqual(self.verifies(name, "peer-ca.crt"), kind == "peer")
            self.assertEqual(self.verifies(name, "ca.crt"), kind != "peer")
            self.assertEqual(self.verifies(name, "ca.crt", "sslserver"), kind in ("member", "proxy"))
            self.assertEqual(b"CN" in pki.openssl("x509", "-in", self.dir / name, "-noout", "-subject"), kind == "client")
        self.assertEqual({file.stat().st_mode & 0o777 for file in self.dir.glob("*.key")}, {0o600})
        self.assertIn("no user; hosts ::1,*.example.com", self.cert("inspect", "member-root.crt"))

    def test_revocation_covers_earlier_certificates_of_the_name(self) -> None:
        def verdict(certificate: bytes) -> bytes:
            (self.dir / "list.pem").write_bytes(pki.openssl("crl", "-inform", "DER", "-in", self.dir / "ca.crl"))
            return subprocess.run(["openssl", "verify", "-crl_check", "-CRLfile", "list.pem", "-CAfile", "ca.crt"], input=certificate,
                                  cwd=self.dir, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout

        self.cert("create-ca")
        for name in ("app", "other"):
            self.cert("issue", "client", name)
        first = self.files()
        (self.dir / ".client-app.issued").unlink()  # 0.2.0 kept no record
        self.cert("renew")
        second = self.files()
        for words in (["client-app", "typo"], ["ca"]):
            self.assertIn("nothing was revoked", self.cert("revoke", *words, code=1))
        self.assertEqual(self.files(), second)
        for word in ("client-app", "client-app.crt", "--create-lists"):
            self.cert("revoke", word)
        self.assertIn(b"OK", verdict(first["client-other.crt"]))
        self.cert("revoke", "client-other")
        for files in (first, second):
            self.assertIn(b"revoked", verdict(files["client-app.crt"]))
        self.cert("issue", "client", "app")
        self.assertIn(b"OK", verdict(self.files()["client-app.crt"]))
        self.assertNotEqual(self.files()["client-app.key"], first["client-app.key"])
        (self.dir / "ca.crl").write_bytes(self.files()["peer-ca.crl"])
        self.assertIn("not a revocation list of this CA", self.cert("revoke", "client-app", code=1))

    def test_mistakes_change_nothing(self) -> None:
        self.cert("create-ca")
        self.cert("issue", "client", "app")
        before = self.files()
        self.assertIn("kept", self.cert("create-ca"))
        other = pki.issue(None, *CA)
        for words, code, text in (
                ("issue client app", 1, "already exists"), ("issue client ../x", 128, "slash"), ("issue member m", 128, "--hosts"),
                ("issue peer ca --hosts=a", 128, "another name"), ("issue member m --hosts=10.0.0.1:2379", 1, "port"),
                ("issue member m --hosts=10.0.0.256", 1, "not an IP"), (f"issue client {'x' * 65}", 1, "64"),
                ("renew --days=0", 128, "--days"), ("renew app", 1, "app.crt"), ("create-ca --ca-cert= --ca-key=", 128, "both"),
                (f"create-ca --ca-cert={other.file} --ca-key={other.key}", 1, "different CA")):
            self.assertIn(text, self.cert(*words.split(), code=code))
        (self.dir / "ca.crt").unlink()
        self.assertIn("restore it", self.cert("create-ca", code=1))
        del before["ca.crt"]
        self.assertEqual(self.files(), before)

    def test_renewal_keeps_keys_and_signs_nothing_foreign(self) -> None:
        self.cert("create-ca", "--days=5")
        self.assertIn("expires with its CA", self.cert("issue", "client", "app"))
        self.assertRegex(self.cert("inspect"), "note +client-app")
        keys, old_ca = self.files("*.key"), pki.write(self.files()["ca.crt"])
        (self.dir / "client-app.crt").unlink()  # as after an interruption
        self.cert("issue", "client", "app")
        self.cert("renew", "ca", "peer-ca", "--days=3650")
        self.assertTrue(self.verifies("client-app.crt", "ca.crt"))
        pki.issue(None, name="root").file.rename(self.dir / "client-alien.crt")
        self.assertIn("client-alien.crt: not issued by", self.cert("renew", code=1))
        self.assertRegex(self.cert("inspect", code=1), "(?s)problem +client-alien.*ok +client-app +user app")
        self.assertTrue(self.verifies("client-app.crt", old_ca))
        self.assertEqual(self.files("*.key"), keys)
        (self.dir / "client-app.key").write_bytes(keys["ca.key"])
        self.assertIn("client-app.key: does not match", self.cert("renew", "client-app", code=1))

    def test_advice_for_an_expired_ca_works(self) -> None:
        self.cert("create-ca", "--days=10")
        for kind, ca in (("member", "ca"), ("peer", "peer-ca")):
            self.assertIn(f"run cert renew {ca}\n", self.cert("inspect"))
            self.cert("issue", kind, "m", "--hosts=m")
            file = self.dir / f"{ca}.crt"
            file.write_bytes(pki.openssl("x509", "-in", file, "-key", file.with_suffix(".key"), *pki.validity(-1)))
            for words in (["inspect", ca], ["inspect", f"{kind}-m"], ["renew"]):
                self.assertIn(f"run cert renew {ca},", self.cert(*words, code=1))
            self.cert("renew", ca)
            self.cert("renew")
            self.assertTrue(self.verifies(f"{kind}-m.crt", file))

    def test_renewal_keeps_lifetimes_and_needs_the_ca_keys(self) -> None:
        self.cert("create-ca")
        self.cert("issue", "peer", "p", "--hosts=p")
        for days in (7, 2000):
            self.cert("issue", "client", days, "--days", days)
            self.cert("renew")
            end = pki.openssl("x509", "-in", self.dir / f"client-{days}.crt", "-noout", "-enddate").decode().strip().partition("=")[2]
            self.assertEqual(round((ssl.cert_time_to_seconds(end) - time.time()) / 86400), days)
        (self.dir / "ca.key").unlink()
        before = self.files()
        self.assertRegex(self.cert("renew", code=1), "^Error: nothing was renewed: .*ca.key: missing.*$")
        self.assertEqual(self.files(), before)
        self.cert("renew", "peer-p")

    def test_inspection_and_shared_ca(self) -> None:
        self.cert("create-ca")
        self.cert("issue", "client", "app")
        (self.dir / "client-app.key").chmod(0o644)
        self.assertIn("not private", self.cert("inspect", code=1))
        (self.dir / "client-app.key").write_bytes(self.files()["ca.key"])
        self.assertIn("does not match", self.cert("inspect", code=1))
        (self.dir / "peer-ca.crt").write_bytes(self.files()["ca.crt"])
        self.assertIn("the peer port would accept it", self.cert("inspect", code=1))
        self.assertIn("independent", self.cert("issue", "client", "other", code=1))

    def test_own_intermediate_in_common_formats(self) -> None:
        root = pki.issue(None, *CA)
        middle = pki.issue(root, *CA)
        for kind, form in ((pki.P256, "-traditional"), ("rsa:2048", "-traditional"), ("ed25519", "-outform=DER")):
            self.dir = self.scratch()
            ca = pki.issue(middle, *CA, key=kind)
            saved = pki.write(b"\xef\xbb\xbf" + pki.bundle([root, ca, middle]).read_bytes().replace(b"\n", b"\r\n").strip())
            for _ in range(2):
                self.cert("create-ca", "--ca-cert", saved, "--ca-key", pki.write(pki.openssl("pkey", "-in", ca.key, form)))
            self.cert("issue", "member", "m", "--hosts=m")
            self.cert("renew")
            self.assertTrue(self.verifies("member-m.crt", root.file, "sslserver"))
            self.assertEqual(self.files()["ca.crt"], ca.file.read_bytes())
            self.assertIn("imported", self.cert("renew", "ca", code=1))
            self.cert("inspect")

    def test_unusable_own_ca(self) -> None:
        root = pki.issue(None, *CA, "nameConstraints=permitted;DNS:example.com")
        encrypted = pki.write(pki.openssl("pkey", "-in", root.key, "-aes128", "-passout", "pass:test"))
        for ca, key, text in ((pki.issue(root), None, "not a CA"), (pki.issue(root, *CA, days=-1), None, "expired"),
                              (pki.issue(root, *CA, "extendedKeyUsage=serverAuth"), None, "purpose"),
                              (root, encrypted, "encrypted"), (root, pki.issue(None).key, "no certificate matches")):
            self.assertIn(text, self.cert("create-ca", "--ca-cert", ca.file, "--ca-key", key or ca.key, code=1))
        self.assertEqual(self.files(), {})
        self.cert("create-ca", "--ca-cert", root.file, "--ca-key", root.key)
        self.assertRegex(self.cert("issue", "member", "m", "--hosts=example.com,example.org", code=1), "subtree.*must allow example.org\n")


if __name__ == "__main__":
    support.main()
