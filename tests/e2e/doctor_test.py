"""gatehousectl doctor against Gatehouse. doctor_etcd_test.py runs the same cases against etcd."""

import json

from tests.e2e import support
from tests.e2e.auth_support import RpcError
from tests.e2e.usage_support import UsageCase, tool
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for


class DoctorCase(UsageCase):
    def doctor(self, endpoint, *flags, user="root"):
        """The findings as lines of "verdict subject: text"."""
        code, out, err = tool(endpoint, "doctor", "-w", "json", *flags, user=user)
        self.assertTrue(out, err)
        findings = json.loads(out)
        self.assertEqual(code, int(any(each["verdict"] == "problem" for each in findings)))
        for each in findings:
            self.assertEqual("advice" in each, each["verdict"] != "ok", each)
        return "\n".join(f"{each['verdict']} {each['about']}: {each['text']}" for each in findings)


class Doctor(DoctorCase):
    kind = cluster.OURS

    def test_from_healthy_to_no_quorum(self):
        users = self.users(size=3, kind=self.kind)
        users.put("/key", "value")
        # This proxy hides the members' URLs.
        proxy = self.proxy(users.etcd.endpoints, f"--advertise-client-url=http://127.0.0.1:{cluster.free_port()}")
        for server in (users.member, proxy):
            found = self.doctor(server.endpoint)
            for line in ("ok quorum: 3 of 3 .* 1 may fail", "ok lag", " disks: ", "ok quota: .* of 2.1 GB", "ok alarms",
                         "ok hashes: the same on 3 members", "note backup"):
                self.assertRegex(found, line)
        self.assertIn("note hashes", self.doctor(users.member.endpoint, user="app"))
        code, _, err = tool(users.member.endpoint, "doctor", user="nobody")
        self.assertEqual(code, 2)
        self.assertIn("--user", err)

        frozen, survivor = self.followers(users.etcd)
        frozen.pause()
        for endpoints in (f"{frozen.endpoint},{survivor.endpoint}", proxy.endpoint):
            found = self.doctor(endpoints)
            for line in ("problem quorum: 2 of 3", f"problem members: {frozen.name} does not answer", "ok hashes: the same on 2"):
                self.assertIn(line, found)
            wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_upstream_healthy") == 2, "the proxy to notice")

        for member in users.etcd.members:
            if member is not survivor:
                member.kill()
        wait_for(lambda: not support.metrics(survivor.health_port, "/metrics")["etcd_server_has_leader"], "the leader to be lost")
        self.assertIn("is running but has no leader", self.doctor(survivor.endpoint, "--command-timeout=1s"))

    def test_members_that_only_their_peers_reach(self):
        users = self.users(f"--advertise-client-urls=http://127.0.0.1:{cluster.free_port()}", size=3, kind=self.kind)
        expected = "ok quorum: 3 of 3" if self.kind == cluster.OURS else "note quorum: the cluster has a quorum"
        self.assertIn(expected, self.doctor(users.member.endpoint, "--command-timeout=3s"))

    def test_a_member_that_does_not_listen_at_its_peer_url(self):
        member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), kind=self.kind))[0]
        member.stop()
        member.argv[member.argv.index("--listen-peer-urls") + 1] = f"http://127.0.0.1:{cluster.free_port()}"
        member.start()
        cluster.ctl(member, "member", "add", "m1", f"--peer-urls=http://127.0.0.1:{cluster.free_port()}")
        wait_for(lambda: not support.metrics(member.health_port, "/metrics")["etcd_server_has_leader"], "the quorum to be lost")
        code, out, _ = tool(member.endpoint, "doctor", "--command-timeout=2s", user=None)
        self.assertEqual(code, 1)
        self.assertIn("--listen-peer-urls", out)
        self.assertNotRegex(out, "--force-new-cluster|lost-majority")

    def test_full_database(self):
        users = self.users("--quota-backend-bytes=1000000", "--backend-batch-limit=1", kind=self.kind, enabled=False)
        client = self.client(users.member.endpoint)
        with self.assertRaises(RpcError):
            for _ in range(2000):
                client.put("/key", "x" * 20_000)
        wait_for(lambda: users.as_root("maintenance/alarm").get("alarms"), "the alarm")
        found = self.doctor(users.member.endpoint, user=None)
        self.assertRegex(found, "problem quota: .* of 1.0 MB")
        self.assertRegex(found, "problem alarms: .*NOSPACE")

    def test_expiring_certificates(self):
        tls = certificates.make(self.scratch())
        member = self.users(kind=self.kind, tls=tls).member
        found = self.doctor(member.client_url, f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}")
        for what in (member.client_url, "--cacert", "--cert"):
            self.assertRegex(found, f"problem certificates: .*{what}.* expires in (48 hours|2 days)")


class Services(DoctorCase):
    def test_a_service_is_down_if_no_instance_is_healthy(self):
        users = self.users()
        for path, state in (("web/a", "failing"), ("api/a", "failing"), ("old/a", "drained")):
            users.put(f"/skydns-status/local/cluster/{path}", json.dumps({"address": "10.0.0.1", "state": state}))
        users.put("/skydns/local/cluster/api/b", json.dumps({"host": "10.0.0.2"}))
        self.assertIn("note services: no registered instance: web.cluster.local", self.doctor(users.member.endpoint).splitlines())


class OwnMetrics(DoctorCase):
    def test_backup_age_and_free_space(self):
        member = self.users(f"--backup-to={self.scratch()}").member
        wait_for(lambda: support.metrics(member.health_port, "/metrics")["gatehouse_backup_revision"], "a backup")
        found = self.doctor(member.endpoint)
        self.assertIn("ok backup: the last restorable point is", found)
        self.assertRegex(found, "disks: .*B free")


if __name__ == "__main__":
    support.main()
