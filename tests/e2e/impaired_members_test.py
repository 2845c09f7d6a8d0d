#!/usr/bin/env tests/python
"""A proxy in front of members that answer but are impaired: a hung disk, an alarm, no quorum. The time bounds are tested on
virtual time (tests/proxy/upstream/lag_monitor_test.cc); here the pauses are printed.
impaired_members_test.py [--proxy PROGRAM] [TEST]"""

import sys
import time

import grpc

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc, stalled_calls
from tests.lib.cluster import wait_for
from tests.lib.go_cases import needs_go

PATIENCE_S = 15.0
STATUS, ALARM = "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Alarm"
ACTIVATE, DEACTIVATE, NOSPACE, CORRUPT = 1, 2, 1, 2
SERVING, NOT_SERVING = etcd_grpc.message(f1=1), etcd_grpc.message(f1=2)


class Impaired:
    kind = ""

    def setUp(self):
        super().setUp()
        try:
            self.etcd = self.enterContext(cluster.EtcdCluster(3, self.scratch(), kind=self.kind))
        except cluster.NotHere as missing:
            self.skipTest(str(missing))

    def client(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def member(self, leads):
        def find():
            for member in self.etcd.members:
                status = self.client(member).call(STATUS, b"")
                if (etcd_grpc.one(status.fields, 4) == status.member_id) == leads:
                    return member
            return None
        return wait_for(find, "a leader")

    def fed_by(self, member, *flags):
        """A proxy whose mirror is loaded from `member`, and which then learns of the others."""
        config = self.scratch() / "proxy.yaml"
        config.write_text(f"endpoints: [{member.endpoint}]\n")
        port = cluster.free_port()
        proxy = self.serving(support.PROXY, f"--config-file={config}", f"--listen-addr=127.0.0.1:{port}", "--threads=1",
                             "--mirror=/m/", "--mirror-by-use=false", "--slow-start-window=0s", *flags)
        proxy.port, proxy.endpoint = port, f"127.0.0.1:{port}"
        wait_for(lambda: self.metric(proxy, "cache_serving") == 1, "the mirror to serve")
        config.write_text(f"endpoints: [{', '.join(self.etcd.endpoints)}]\n")
        wait_for(lambda: self.metric(proxy, "upstream_healthy") == 3, "all members")
        return proxy

    @staticmethod
    def metric(proxy, name, **labels):
        return support.total(support.metrics(proxy.port), f"gatehouse_proxy_{name}", **labels)

    def check_hung_disk(self, member):
        client = self.client(self.fed_by(member))
        lease = client.grant(30)
        watches = [client.watch() for _ in range(6)]
        for watch, key in zip(watches, ["/m/k"] + ["/k"] * 5, strict=True):
            watch.create(key)
        renewals = [client.stream(etcd_grpc.KEEP_ALIVE, [("hasleader", "true")]) for _ in range(3)]

        def renew():
            for stream in renewals:
                stream.send(etcd_grpc.message(f1=lease))
                self.assertEqual(etcd_grpc.one(etcd_grpc.fields(stream.receive()), 3), 30)

        def put(key):
            try:
                return client.put(key, "v")
            except grpc.RpcError:
                return None
        renew()
        self.enterContext(stalled_calls.stalled(member, stalled_calls.SYNC))
        began = time.monotonic()
        for key in ("/first", "/k", "/m/k"):
            wait_for(lambda key=key: put(key), "a write", PATIENCE_S)
        written = time.monotonic()
        for watch in watches:
            self.assertEqual(watch.events(1)[0][1].value, b"v")
        print(f"writes {written - began:.1f} s, watches {time.monotonic() - began:.1f} s ", end="", file=sys.stderr)
        for key in ["/k", "/m/k"] * 6:
            self.assertEqual(client.value(key), b"v")
        renew()

    def test_the_disk_of_a_follower_hangs(self):
        self.check_hung_disk(self.member(leads=False))

    def test_the_disk_of_the_leader_hangs(self):
        self.check_hung_disk(self.member(leads=True))

    def test_a_corrupt_member_gets_no_reads_and_feeds_no_mirror(self):
        bad = self.member(leads=False)
        for key in ("/k", "/m/k"):
            named = self.client(bad).put(key, "intact-value").member_id
        bad.stop()
        database = bad.data_dir / "member/snap/db"
        changed = bytearray(database.read_bytes().replace(b"intact-value", b"broken-value"))
        page = int.from_bytes(changed[24:28], "little")
        changed[80:page] = changed[page + 80:2 * page] = bytes(page - 80)  # no checksums, as etcd leaves a file
        database.write_bytes(changed)
        bad.start()
        proxy = self.fed_by(bad)
        client = self.client(proxy)
        # New connections put the mirror in doubt. In front of etcd 3.4, any member may answer until it is verified again.
        wait_for(lambda: client.value("/m/k", serializable=True) == b"broken-value"
                 and self.metric(proxy, "cache_requests_total", result="hit"),
                 "the mirror to serve the broken value")
        client.call(ALARM, etcd_grpc.message(f1=ACTIVATE, f2=named, f3=CORRUPT))
        wait_for(lambda: client.value("/m/k", serializable=True) == b"intact-value", "the intact value", PATIENCE_S)
        wait_for(lambda: self.metric(proxy, "cache_reloads_total") > 1, "the mirror to reload", PATIENCE_S)
        for key in ["/k", "/m/k"] * 30:
            self.assertEqual(client.value(key), b"intact-value")
        client.call(ALARM, etcd_grpc.message(f1=DEACTIVATE, f2=named, f3=CORRUPT))
        wait_for(lambda: self.metric(proxy, "upstream_healthy") == 3, "the member to be used again", PATIENCE_S)

    def test_probes_agree_and_show_alarms(self):
        proxy = self.proxy(self.etcd.endpoints, "--health-check-interval=500ms")
        client = self.client(proxy)
        check = client.channel.unary_unary("/grpc.health.v1.Health/Check")
        client.call(ALARM, etcd_grpc.message(f1=ACTIVATE, f2=1, f3=NOSPACE))
        wait_for(lambda: self.metric(proxy, "cluster_alarm", alarm="NOSPACE") == 1, "the metric", PATIENCE_S)
        ready = (200, b"[!]alarm activated: NOSPACE\n[+]linearizable_read ok\nok\n")
        wait_for(lambda: cluster.http_get(proxy.port, "/readyz?verbose") == ready, "the alarm in /readyz", PATIENCE_S)
        wait_for(lambda: check(b"") == SERVING, "SERVING", PATIENCE_S)
        watch = client.stream("/grpc.health.v1.Health/Watch")
        watch.send(b"")
        watch.half_close()
        wait_for(lambda: watch.receive() == SERVING, "SERVING", PATIENCE_S)
        for member in self.etcd.members[:2]:
            member.kill()
        self.assertEqual(cluster.http_get(proxy.port, "/readyz", PATIENCE_S)[0], 503)
        self.assertEqual(check(b""), NOT_SERVING)
        self.assertEqual(watch.receive(), NOT_SERVING)


class Ours(Impaired, Case):
    kind = cluster.OURS


class Etcd34(Impaired, Case):
    kind = cluster.ETCD_34


@needs_go
class Etcd37(Impaired, Case):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
