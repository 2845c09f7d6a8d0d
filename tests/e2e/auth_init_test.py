#!/usr/bin/env tests/python
"""gatehousectl auth init never leaves a cluster without an administrator.    auth_init_test.py [TEST]"""

from tests.e2e import support
from tests.lib import certificates, cluster


class AuthInit(support.Case):
    def test_members_that_ignore_the_certificate_stay_open(self):
        root = certificates.make(self.scratch(), subject="/CN=root")
        members = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], kind=cluster.OURS))
        tool = [cluster.GATEHOUSECTL, f"--endpoints={members[0].client_url}", "--command-timeout=30s", "--dial-timeout=30s"]
        code, _, err = cluster.command("env", "GATEHOUSE_PROXY_PASSWORD=pw", *tool, f"--cert={root.cert}", f"--key={root.key}",
                                       "auth", "init", "proxy")
        self.assertEqual(code, 1, err)
        self.assertIn("--client-cert-auth. Authentication is still disabled", err)
        self.assertEqual(cluster.command(*tool, "user", "list")[1].split(), ["proxy", "root"])


if __name__ == "__main__":
    support.main()
