#!/usr/bin/env tests/python
"""examples/quickstart --endpoints, in front of an existing cluster.    quickstart_test.py [--proxy PROGRAM] [TEST]

With --once, the script runs the commands that it prints and checks their answers.
"""

import json
import re
import subprocess

from tests.e2e import support
from tests.lib import certificates, cluster
from tests.lib.cluster import OURS, EtcdCluster, ctl
from tests.lib.go_cases import needs_go

PASSWORD = 'p"a\\ss: $word'
DEMOS = ["Cached reads", "A shared watch"]


def quickstart(*flags):
    return cluster.command("env", f"GATEHOUSE_PROXY={support.PROXY}", cluster.ROOT / "examples/quickstart", "--once", *flags, timeout_s=120)


class ExistingCluster(support.Case):
    def passed_demos(self, *flags):
        done = quickstart(*flags)
        self.assertEqual(done.returncode, 0, done)
        self.assertRegex(done.stdout, r"Web page: http://127\.0\.0\.1:\d+/ui")
        return re.findall(r"(?m)^ok  ([^:]+):", done.stdout), done.stdout

    def assert_fails(self, cause, *flags):
        done = quickstart(*flags)
        self.assertNotEqual(done.returncode, 0, done)
        self.assertIn(cause, done.stderr)
        self.assertNotIn("Web page", done.stdout)

    def with_tls_and_users(self, kind):
        tls = certificates.make(self.scratch())
        member = self.enterContext(EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], tls=tls, kind=kind))[0]
        files = ["--cacert", tls.ca, "--cert", tls.cert, f"--key={tls.key}"]

        def as_root(*words):
            return ctl(member.client_url, *files, "--user=root:pw", *words, program=cluster.GATEHOUSECTL)

        def state():
            return json.loads(as_root("get", "a", "-w", "json"))["header"]["revision"], as_root("lease", "list")

        for words in (["put", "/aaa/secret", "1"], ["put", "/app/it's $(a) & é", "2"], ["user", "add", "root:pw"],
                      ["user", "grant-role", "root", "root"], ["user", "add", "app", f"--new-user-password={PASSWORD}"],
                      ["role", "add", "app"], ["role", "grant-permission", "app", "read", "--prefix", "/also/empty/"],
                      ["role", "grant-permission", "app", "read", "--prefix", "/app/"], ["user", "grant-role", "app", "app"],
                      ["auth", "enable"]):
            ctl(member.client_url, *files, *words, program=cluster.GATEHOUSECTL)
        before = state()
        flags = ["--endpoints", member.client_url, *files]
        demos, printed = self.passed_demos(*flags, "--user", f"app:{PASSWORD}")
        self.assertEqual(demos, DEMOS)
        self.assertIn("key=/app/it%27s%20%24%28a%29%20%26%20%c3%a9&", printed)
        self.assertNotIn("$word", printed)
        self.assertEqual(state(), before)
        self.assert_fails("add --user", *flags)
        self.assert_fails("rejects the name or password of --user app", *flags, "--user=app", "--password=wrong")

    def test_members_with_tls_and_users(self):
        self.with_tls_and_users(OURS)

    @needs_go
    def test_etcd_with_tls_and_users(self):
        self.with_tls_and_users(cluster.ETCD_37)

    def test_an_empty_cluster_stays_empty(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))
        demos, printed = self.passed_demos(f"--endpoints={members.endpoint}")
        self.assertEqual(demos, [])
        self.assertIn("nothing to cache yet", printed)
        self.assertEqual(json.loads(ctl(members[0], "get", "a", "-w", "json"))["header"]["revision"], 1)

    def test_an_old_etcd_is_not_promised_a_cache(self):
        members = self.enterContext(EtcdCluster(1, self.scratch()))
        ctl(members[0], "put", "a", "1")
        demos, printed = self.passed_demos("--endpoints", members.endpoint)
        self.assertEqual(demos, [])
        self.assertIn("older than 3.5.13", printed)

    def test_a_dead_or_missing_endpoint_and_a_lost_quorum(self):
        members, closed = self.enterContext(EtcdCluster(3, self.scratch(), kind=OURS)), f"127.0.0.1:{cluster.free_port()}"
        endpoints = ",".join(members.endpoints)
        self.assertEqual(quickstart("--endpoints", endpoints)[::2], (0, ""))
        self.assertEqual(quickstart("--endpoints", f"{endpoints},{closed}")[::2],
                         (0, f"quickstart: warning: member {closed}: dial {closed}: connection refused\n"))
        code, _, warning = quickstart("--endpoints", members[0].endpoint)
        self.assertEqual(code, 0)
        self.assertRegex(warning, r"\Aquickstart: warning: --endpoints lists only 1 of 3 members, .* fail over .* add their client URLs")
        for member in members[:2]:
            member.kill()
        done = quickstart("--endpoints", endpoints)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"\Aquickstart: the cluster has no quorum")

    def test_a_certificate_with_a_common_name_and_the_printed_remedy(self):
        directory, tls = self.scratch(), certificates.make(self.scratch())
        named = certificates.make(self.scratch(), authority=tls, subject="/CN=app")
        flags = ["--endpoints", self.enterContext(EtcdCluster(1, self.scratch(), tls=tls, kind=OURS))[0].client_url, "--cacert", tls.ca]
        done = quickstart(*flags, "--cert", named.cert, "--key", named.key)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"\Aquickstart: proxy exited.*Common Name \(app\)")
        self.assertNotIn("starting gatehouse-proxy", done.stderr)
        (directory / "ca.crt").symlink_to(tls.ca)
        (directory / "ca.key").symlink_to(tls.ca.with_name("ca-key.pem"))
        subprocess.run(["bash", "-c", re.search(r"openssl .*\\\n.*", done.stderr)[0]], cwd=directory, check=True, capture_output=True)
        self.passed_demos(*flags, "--cert", directory / "proxy.crt", "--key", directory / "proxy.key")

    def test_mistakes_name_their_cause(self):
        closed = f"127.0.0.1:{cluster.free_port()}"
        self.assert_fails(f"cannot read from {closed}", "--endpoints", closed)
        self.assert_fails('starting: --endpoints: address "127.0.0.1": missing port', "--endpoints", "127.0.0.1")
        self.assert_fails("--endpoints needs a value", "--endpoints")
        self.assert_fails("unknown argument --endpoint\n", "--endpoint", closed)
        self.assert_fails("--cacert: cannot read", "--endpoints", closed, "--cacert", self.scratch() / "none")
        self.assert_fails("need --endpoints", "--user", "a:b")


if __name__ == "__main__":
    support.main()
