"""Shared by the tests of top, du, doctor and the audit log."""

import json

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL


def tool(endpoint, *words, user="root"):
    """(exit code, stdout, stderr)"""
    login = [f"--user={user}:{PASSWORD}"] if user else []
    return cluster.try_ctl(endpoint, *login, *words, program=GATEHOUSECTL, timeout_s=60)


class UsageCase(AuthCase):
    def report(self, server, *words):
        code, out, err = tool(server.endpoint, "--dial-timeout=15s", "--command-timeout=15s", "-w", "json", *words)
        self.assertEqual(code, 0, err)
        return json.loads(out)

    def followers(self, etcd):
        return [each for each in etcd.members if not support.metrics(each.health_port, "/metrics")["etcd_server_is_leader"]]
