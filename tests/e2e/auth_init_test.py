#!/usr/bin/env tests/python
"""gatehousectl auth init never leaves a cluster without an administrator.    auth_init_test.py [TEST]"""

from tests.e2e import support
from tests.lib import certificates, cluster


class AuthInit(support.Case):
    def test_members_that_ignore_the_certificate_stay_open(self):
        root = certificates.make(self.scratch(), subject="/CN=root")
        members = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], kind=cluster.OURS))
        tool = [cluster.GATEHOUSECTL, f"--endpoints={members[0].client_url}", "--command-timeout=30s", "--dial-timeout=30s"]
        for existing in ([], ["proxy"]):
            for user in existing:
                self.assertEqual(cluster.command(*tool, "user", "add", f"{user}:earlier")[0], 0)
            code, _, err = cluster.command("env", "GATEHOUSE_PROXY_PASSWORD=pw", *tool, f"--cert={root.cert}", f"--key={root.key}",
                                           "auth", "init", "proxy")
            self.assertEqual(code, 1, err)
            self.assertIn("--client-cert-auth. Authentication is still disabled", err)
            self.assertEqual(cluster.command(*tool, "user", "list")[1].split(), existing)
            self.assertEqual(cluster.command(*tool, "role", "list")[1].split(), [])
        for line in ("user add root:pw", "auth enable", "--user=proxy:earlier user get proxy"):
            self.assertEqual(cluster.command(*tool, *line.split())[0], 0, line)


if __name__ == "__main__":
    support.main()
