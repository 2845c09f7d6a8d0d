#!/usr/bin/env tests/python
"""The proxy and doctor in front of etcd 3.5.4, which a canceled read-only Txn can crash. No stage runs this.
canceled_reads.py [--proxy PROGRAM] [TEST]"""

import contextlib
import random
import time

from tests.e2e import support
from tests.lib import cluster, etcd_grpc, etcd_rest, seeds
from tests.lib.cluster import EtcdCluster

PREFIXES = [f"/app/{number:02}/" for number in range(16)]


def calls_of(member: cluster.Member, method: str) -> float:
    return float(support.total(support.metrics(member.client_port, "/metrics"), "grpc_server_started_total", grpc_method=method))


class OldRelease(support.Case):
    def test_members_survive_an_application_that_exits_during_its_lists(self) -> None:
        chance = random.Random(seeds.announce())
        members = self.enterContext(EtcdCluster(3, self.scratch(), kind=cluster.ETCD_354))
        proxy = self.proxy(members.endpoints)
        client = self.enterContext(contextlib.closing(etcd_grpc.Client(proxy.endpoint)))
        for prefix in PREFIXES:
            for number in range(60):
                client.put(f"{prefix}{number}", "v" * 100)
        lists = [etcd_grpc.message(f1=prefix, f2=prefix[:-1] + "0") for prefix in PREFIXES]
        for _ in range(200):
            with contextlib.closing(etcd_grpc.Client(proxy.endpoint)) as application:
                start = application.channel.unary_unary("/etcdserverpb.KV/Range").future
                for call in [start(request, timeout=10) for request in lists]:
                    self.assertEqual(etcd_grpc.Answer(call.result()).count, 60)
                abandoned = [start(request, timeout=10) for request in lists]
                time.sleep(chance.uniform(0, 0.003))
                for call in abandoned:
                    call.cancel()
            for member in members:
                member.check_alive()

    def test_v2_reads_cause_no_txn(self) -> None:
        member = self.enterContext(EtcdCluster(1, self.scratch(), kind=cluster.ETCD_354))[0]
        proxy = self.proxy([member.endpoint], "--enable-v2")
        self.assertEqual(etcd_rest.request(proxy.port, "PUT", "/v2/keys/dir/key?value=hello").status, 201)
        before = calls_of(member, "Txn")
        self.assertIn(b'"hello"', etcd_rest.request(proxy.port, "GET", "/v2/keys/dir").data)
        self.assertEqual(calls_of(member, "Txn"), before)

    def test_the_preview_of_an_import_causes_no_txn(self) -> None:
        member = self.enterContext(EtcdCluster(1, self.scratch(), kind=cluster.ETCD_354))[0]
        client = self.enterContext(contextlib.closing(etcd_grpc.Client(member.endpoint)))
        for prefix in PREFIXES:
            client.put(prefix + "key", "old")
        file = self.scratch() / "keys.json"
        file.write_text(cluster.try_ctl(member, "get", "--prefix", "/app/", "-w", "json", program=cluster.GATEHOUSECTL).stdout)
        client.put(PREFIXES[3] + "key", "new")
        preview = cluster.try_ctl(member, "import", str(file), program=cluster.GATEHOUSECTL).stdout
        self.assertEqual([prefix for prefix in PREFIXES if prefix in preview], [PREFIXES[3]], preview)
        self.assertEqual(calls_of(member, "Txn"), 0)

    def test_doctor_names_the_release_and_finds_alarms_without_a_log_entry(self) -> None:
        member = self.enterContext(EtcdCluster(1, self.scratch(), kind=cluster.ETCD_354))[0]
        etcd_rest.post(member.client_port, "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": "171"})
        report = cluster.try_ctl(member, "doctor", program=cluster.GATEHOUSECTL).stdout
        self.assertIn("etcd 3.5.4 may crash", report)
        self.assertIn("ab: NOSPACE", report)
        self.assertEqual((calls_of(member, "Alarm"), calls_of(member, "AuthStatus")), (1, 0))


if __name__ == "__main__":
    support.main()
