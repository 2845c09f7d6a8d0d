"""What an operator learns about a writer that fills the database. clients/runaways_test.py has the loads."""

import contextlib
import json
import os
import re

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD
from tests.e2e.usage_support import UsageCase, tool
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64, post
from tests.lib.relay import Relay

QUOTA = "--quota-backend-bytes=16777216"
REFUSING = "refusing a writer that would fill the database"


class FullDatabase(UsageCase):
    def etcd(self, kind=cluster.ETCD_34):
        members = cluster.EtcdCluster(1, self.scratch(), [QUOTA], kind=kind, on_member=self.keep)
        return members.start()

    def rest(self, server, token=None):
        return self.enterContext(contextlib.closing(Rest(server, token)))

    @staticmethod
    def put(rest, key, size):
        return rest.request("POST", "/v3/kv/put", {"key": b64(key), "value": b64(bytes(size))})

    def fill(self, rest, key="/jobs/report/1"):
        """Returns the first refusal. The pauses let the members commit."""
        return wait_for(lambda: (response := self.put(rest, key, 200_000)).status != 200 and response, "a refusal")

    @staticmethod
    def page(proxy, path):
        return cluster.http_get(proxy.port, path)[1].decode()

    def test_names_an_anonymous_writer_everywhere(self):
        etcd = self.etcd()
        proxy = self.proxy(etcd.endpoints)
        job, team = self.rest(proxy), self.rest(proxy)
        self.put(team, "/team/config", 1000)
        for number in range(3):
            post(etcd[0], "/v3/kv/put", {"key": b64(f"/innocent/{number}"), "value": b64(bytes(100_000))})
        team("/v3/lease/grant", {"TTL": 60})
        refusal = self.fill(job)
        self.assertEqual((refusal.status, json.loads(refusal.data)["message"]), (429, "etcdserver: mvcc: database space exceeded"))

        program = rf"python\S* \(pid {os.getpid()}, "
        self.assertRegex(self.assert_logs(proxy, REFUSING), rf"/jobs/report/.*{program}")
        for text in (self.page(proxy, "/readyz?verbose"), tool(proxy.endpoint, "doctor", user="")[1]):
            self.assertRegex(text, rf"refused near the quota: directory /jobs/report/, client {program}")
            self.assertIn("docs/recovery.md#full-quota", text)
        self.assertIn("nothing has been compacted", tool(etcd.endpoint, "doctor", user="")[1])

        for server in (etcd, proxy):
            _, out, err = tool(server.endpoint, "du", user="")
            self.assertRegex(out.splitlines()[1], r"^ +1 +200 kB +- +\d\d +1\d MB  /jobs/$")
            self.assertRegex(err, r"The database file has 1\d MB: 501 kB in these keys, 1\d MB \([89]\d%\) in history")

        written = 'gatehouse_proxy_top_written_bytes{by="prefix",name="/jobs/report/"}'
        metrics = wait_for(lambda: written in (text := self.page(proxy, "/proxy/metrics")) and text, "the history to be updated")
        self.assertRegex(metrics, rf'gatehouse_proxy_top_granted_leases{{by="client",name="{program}.*"}} 1\n')
        self.assertRegex(tool(proxy.endpoint, "top", "--window=2h", "--sort=written", user="")[1], r"WRITTEN  PREFIX\n.* 1\d MB  /jobs/report/\n")

    def test_names_a_user_only_to_root(self):
        users = self.users(QUOTA, kind=cluster.OURS)
        proxy = self.proxy(users.etcd.endpoints)
        token = post(proxy, "/v3/auth/authenticate", {"name": "app", "password": PASSWORD})["token"]
        self.fill(self.rest(proxy, token), "/jobs/secret/1")
        self.assertRegex(self.assert_logs(proxy, REFUSING), r'/jobs/secret/.*"app"')
        self.assertIn("refused near the quota: a client that gatehousectl top names", self.page(proxy, "/readyz?verbose"))
        for command in ("doctor", "top"):
            self.assertIn("directory /jobs/secret/, user app, client python", tool(proxy.endpoint, command)[1])
        total = re.compile(r'gatehouse_proxy_top_written_bytes{by="prefix",name="\(other\)"} [1-9]')
        wait_for(lambda: total.search(self.page(proxy, "/proxy/metrics")), "the history to be updated")
        for path in ("/proxy/metrics", "/readyz?verbose"):
            self.assertNotRegex(self.page(proxy, path), "secret|python")

    def test_names_nobody_if_certificates_guard_the_keys(self):
        tls = certificates.make(self.scratch())
        etcd = cluster.EtcdCluster(1, self.scratch(), [QUOTA], tls, cluster.OURS, on_member=self.keep).start()
        proxy = self.proxy([f"https://{etcd.endpoint}"], f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}")
        self.fill(self.rest(proxy), "/jobs/secret/1")
        self.assert_logs(proxy, REFUSING)
        self.assertIn("a client that gatehousectl top names", self.page(proxy, "/readyz?verbose"))
        total = re.compile(r'gatehouse_proxy_top_written_bytes{by="prefix",name="\(other\)"} [1-9]')
        wait_for(lambda: total.search(self.page(proxy, "/proxy/metrics")), "the history to be updated")
        self.assertNotRegex(self.page(proxy, "/proxy/metrics"), "secret|python")

    def test_the_only_writer_resumes_after_a_compaction(self):
        for kind in (cluster.ETCD_34, cluster.OURS):
            etcd = self.etcd(kind)
            job = self.rest(self.proxy(etcd.endpoints))
            self.fill(job)
            self.assertEqual(job.request("POST", "/v3/kv/deleterange", {"key": b64("/jobs/report/1")}).status, 200)
            job("/v3/kv/compaction", {"revision": job("/v3/maintenance/status", {})["header"]["revision"], "physical": True})
            wait_for(lambda rest=job: self.put(rest, "/jobs/report/1", 200_000).status == 200, "the job to resume", 15)

    def test_without_the_quota_nothing_is_refused_and_doctor_says_why(self):
        etcd = self.etcd()
        balancer = self.enterContext(Relay(etcd.endpoint))
        balancer.grpc_only = True
        proxy = self.proxy([balancer.endpoint])
        self.fill(self.rest(proxy))
        self.assertIn("NOSPACE", cluster.ctl(etcd, "alarm", "list"))
        self.assertNotIn(REFUSING, proxy.log())
        self.assertIn(f"cannot stop a writer from filling the database: {balancer.endpoint} shows its quota only in /metrics",
                      tool(proxy.endpoint, "doctor", user="")[1])


if __name__ == "__main__":
    support.main()
