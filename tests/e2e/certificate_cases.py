"""Certificate chains, and the verdict that etcd and each TLS engine must reach on them."""

import dataclasses
import time

from tests.e2e.pki import CA, LOOPBACK, Certificate, bundle, crl, issue

PERMITTED = "permitted;DNS:example.test,permitted;IP:127.0.0.0/255.0.0.0"
INSIDE, OUTSIDE = f"{LOOPBACK},DNS:a.example.test", f"{LOOPBACK},DNS:a.other.test"
POLICY = "certificatePolicies=1.3.6.1.4.1.32473.1"
NO_KEY_IDS = ("subjectKeyIdentifier=none", "authorityKeyIdentifier=none")


@dataclasses.dataclass
class Row:
    name: str
    accepted: bool  # as a client's certificate
    chain: list[Certificate]
    mbedtls: str = ""  # if set, mbed TLS refuses the chain and logs text that matches this pattern
    as_server: bool | None = None  # where the verdict on a server differs

    def expected(self, engine: str, server: bool = False) -> bool:
        if engine == "mbedtls" and self.mbedtls:
            return False
        return self.as_server if server and self.as_server is not None else self.accepted


class Table:
    def __init__(self) -> None:
        self.anchors: list[Certificate] = []
        self.root = self.trust(issue(None, CA))
        self.revoked: list[Certificate] = []
        self.rows = self.validity()
        expired_from = time.time() + 2  # days=0 is still valid during its first second
        self.rows += self.usage() + self.constraints() + self.paths() + self.algorithms()
        self.trusted_file = bundle(self.anchors)
        self.crl_file = crl(self.root, self.revoked)
        time.sleep(max(0, expired_from - time.time()))

    def trust(self, certificate: Certificate) -> Certificate:
        self.anchors.append(certificate)
        return certificate

    def leaf(self, *extensions: str) -> list[Certificate]:
        return [issue(self.root, LOOPBACK, *extensions)]

    def below(self, constraint: str, extensions: str = LOOPBACK, name: str = "") -> list[Certificate]:
        """A leaf under a new intermediate CA."""
        authority = issue(self.root, CA, constraint)
        return [issue(authority, extensions, name=name), authority]

    def validity(self) -> list[Row]:
        old = issue(self.root, CA, days=0, name="renewed")
        renewed = issue(self.root, CA, name="renewed", key=old.key)
        revoked, under_revoked = self.leaf(), self.below("")
        self.revoked += [revoked[0], under_revoked[1]]
        return [
            Row("ordinary", True, self.leaf()),
            Row("intermediate", True, self.below("")),
            Row("expired", False, [issue(self.root, LOOPBACK, days=0)]),
            Row("expired intermediate", False, [issue(old, LOOPBACK), old]),
            Row("expired and renewed intermediate", True, [issue(old, LOOPBACK), old, renewed]),
            Row("revoked", False, revoked, as_server=True),
            Row("revoked intermediate", False, under_revoked, as_server=True),
        ]

    def usage(self) -> list[Row]:
        both = f"{LOOPBACK}\nextendedKeyUsage=serverAuth,clientAuth"
        server_root = self.trust(issue(None, CA, "extendedKeyUsage=serverAuth"))
        return [
            Row("serverAuth leaf", False, self.leaf("extendedKeyUsage=serverAuth"), as_server=True),
            Row("clientAuth leaf", True, self.leaf("extendedKeyUsage=clientAuth"), as_server=False),
            Row("any usage", True, self.leaf("extendedKeyUsage=anyExtendedKeyUsage")),
            Row("serverAuth intermediate", False, self.below("extendedKeyUsage=serverAuth", both), as_server=True),
            Row("clientAuth intermediate", True, self.below("extendedKeyUsage=clientAuth", both), as_server=False),
            Row("intermediate with an unknown usage", False, self.below("extendedKeyUsage=1.3.6.1.4.1.32473.2", both)),
            Row("intermediate with any usage", True, self.below("extendedKeyUsage=anyExtendedKeyUsage", both)),
            Row("serverAuth root", False, [issue(server_root, both)], as_server=True),
            Row("intermediate without keyCertSign", False, self.below("keyUsage=digitalSignature")),
            Row("no digitalSignature", True, self.leaf("keyUsage=critical,keyEncipherment"), "digitalSignature.*OpenSSL"),
            Row("Netscape type", True, self.leaf("nsCertType=email")),
        ]

    def constraints(self) -> list[Row]:
        names, policies = "nameConstraints.*OpenSSL build", "policyConstraints.*OpenSSL build"
        loose, critical = f"nameConstraints={PERMITTED}", f"nameConstraints=critical,{PERMITTED}"
        excluded = "nameConstraints=excluded;DNS:a.example.test"
        explicit = f"{POLICY}\npolicyConstraints=requireExplicitPolicy:0"
        root = self.trust(issue(None, CA, loose))
        return [
            Row("inside name constraints", True, self.below(loose, INSIDE), names),
            Row("outside name constraints", False, self.below(loose, OUTSIDE), names),
            Row("inside critical name constraints", True, self.below(critical, INSIDE), names),
            Row("outside critical name constraints", False, self.below(critical, OUTSIDE), names),
            Row("inside a root's name constraints", True, [issue(root, INSIDE)], names),
            Row("outside a root's name constraints", False, [issue(root, OUTSIDE)], names),
            Row("address outside", False, self.below(loose, f"{LOOPBACK},IP:192.0.2.1"), names),
            Row("URI outside", False, self.below("nameConstraints=permitted;URI:a.test", f"{LOOPBACK},URI:s://b.test/"), names),
            Row("excluded name", False, self.below(excluded, INSIDE), names),
            Row("wildcard over an excluded name", False, self.below(excluded, f"{LOOPBACK},DNS:*.example.test"), names),
            Row("common name outside", True, self.below(loose, name="jane.doe"), names),
            Row("policy", True, self.leaf(POLICY)),
            Row("critical policy", True, self.leaf(POLICY.replace("=", "=critical,")), "certificatePolicies.*OpenSSL build"),
            Row("required policy", True, self.below(explicit, f"{LOOPBACK}\n{POLICY}"), policies),
            Row("required policy missing", False, self.below(explicit), policies),
            Row("unknown critical extension", False, self.leaf("1.3.6.1.4.1.32473.3=critical,DER:0500")),
        ]

    def paths(self) -> list[Row]:
        upper, last = issue(self.root, CA), issue(self.root, f"{CA},pathlen:0")
        lower, too_deep = issue(upper, CA), issue(last, CA)
        stranger = issue(None, CA)
        foreign = issue(stranger, CA, name="cross")
        cross = issue(self.root, CA, name="cross", key=foreign.key)
        limited = issue(self.root, CA, f"nameConstraints={PERMITTED}", name="cross", key=foreign.key)
        weak = issue(self.root, CA, name="cross", key=foreign.key, digest="sha1")
        twins = [self.trust(issue(None, CA, *NO_KEY_IDS, name="twin")) for _ in range(2)]
        impostor = issue(None, CA, *NO_KEY_IDS, name="twin")
        original = issue(None, CA, name="reissued")
        self.trust(issue(None, CA, name="reissued", key=original.key))
        (not_ca,) = self.leaf()
        unknown = "unknown authority"
        return [
            Row("unknown root", False, [issue(stranger, LOOPBACK), stranger]),
            Row("self-signed", False, [issue(None, LOOPBACK)]),
            Row("missing intermediate", False, [issue(lower, LOOPBACK), upper]),
            Row("unordered intermediates", True, [issue(lower, LOOPBACK), upper, lower], unknown),
            Row("superfluous certificates", True, [issue(upper, LOOPBACK), stranger, upper, self.root]),
            Row("path too long", False, [issue(too_deep, LOOPBACK), too_deep, last]),
            Row("signed by a leaf", False, [issue(not_ca, LOOPBACK), not_ca]),
            Row("root that is no CA", False, [issue(self.trust(issue(None, "keyUsage=keyCertSign")), LOOPBACK)]),
            Row("trusted leaf", True, [self.trust(issue(stranger, LOOPBACK))], unknown),
            Row("trusted self-signed leaf", True, [self.trust(issue(None, LOOPBACK))]),
            Row("trusted intermediate", True, [issue(self.trust(issue(stranger, CA)), LOOPBACK)]),
            Row("cross-signed", True, [issue(cross, LOOPBACK), foreign, cross], unknown),
            Row("cross-signed with constraints", False, [issue(cross, OUTSIDE), foreign, limited]),
            Row("cross-signed with SHA-1", False, [issue(cross, LOOPBACK), foreign, weak]),
            Row("first root of one name", True, [issue(twins[0], LOOPBACK, *NO_KEY_IDS)]),
            Row("second root of one name", True, [issue(twins[1], LOOPBACK, *NO_KEY_IDS)]),
            Row("leaf with the name of its root", True, [issue(twins[0], LOOPBACK, *NO_KEY_IDS, name="twin")]),
            Row("self-signed leaf with the name of a root", False, [issue(None, LOOPBACK, *NO_KEY_IDS, name="twin")]),
            Row("untrusted root of that name", False, [issue(impostor, LOOPBACK, *NO_KEY_IDS), impostor]),
            Row("reissued root", True, [issue(original, LOOPBACK, "authorityKeyIdentifier=keyid,issuer:always")]),
        ]

    def algorithms(self) -> list[Row]:
        many = "".join(f",DNS:host-{i}.example.test" for i in range(1000))
        edwards = self.trust(issue(None, CA, key="ed25519"))
        return [
            Row("RSA 2048", True, [issue(self.root, LOOPBACK, key="rsa:2048")]),
            Row("RSA 1024", True, [issue(self.root, LOOPBACK, key="rsa:1024")], "too weak"),
            Row("P-521", True, [issue(self.root, LOOPBACK, key="ec -pkeyopt ec_paramgen_curve:secp521r1")]),
            Row("Ed25519 leaf", True, [issue(self.root, LOOPBACK, key="ed25519")], "tls: "),
            Row("Ed25519 root", True, [issue(edwards, LOOPBACK)], "tls: "),
            Row("SHA-1", False, [issue(self.root, LOOPBACK, digest="sha1")]),
            Row("over 16 KiB", True, [issue(self.root, LOOPBACK + many)], "16 KiB.*OpenSSL build"),
        ]
