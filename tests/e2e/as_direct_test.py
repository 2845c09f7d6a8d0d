#!/usr/bin/env tests/python
"""With default flags, the proxy sets no limit and gives no address that a direct client would not have.
as_direct_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import json
import select
import subprocess

from tests.e2e import support
from tests.lib import certificates, cluster, etcd_grpc
from tests.lib.cluster import OURS, EtcdCluster, ctl, wait_for
from tests.lib.etcd_grpc import grpc
from tests.lib.etcd_rest import Rest, b64, post


class AsDirect(support.Case):
    def client(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def test_the_member_decides_how_large_a_request_may_be(self):
        generous = self.proxy(self.enterContext(EtcdCluster(1, flags=["--max-request-bytes=10485760"], kind=OURS)).endpoints)
        value = "v" * ((10 << 20) - 1000)
        self.client(generous).put("k", value)
        post(generous, "/v3/kv/put", {"key": b64("k"), "value": b64(value)})
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        for server in (members[0], self.proxy(members.endpoints)):
            with self.assertRaisesRegex(grpc.RpcError, "etcdserver: request is too large"):
                self.client(server).put("k", "v" * 1_800_000)

    def test_a_write_that_outlasts_its_deadline_ends_with_the_clients_own_error(self):
        members = self.enterContext(EtcdCluster(3, kind=OURS))
        survivor = members.followers()[0]
        without_quorum, without_member = self.proxy([survivor.endpoint]), self.proxy([members.leader().endpoint])
        ctl(without_quorum, "put", "k", "v")
        for member in members:
            if member is not survivor:
                member.kill()
        self.assert_logs(without_member, "cannot connect to a member")
        for server in (survivor, without_quorum, without_member) * 5:
            self.assertIn("Error: context deadline exceeded", cluster.try_ctl(server, "--command-timeout=100ms", "put", "k", "v").stderr)

    def test_a_v2_write_waits_for_a_frozen_member(self):
        member = self.enterContext(EtcdCluster(1, kind=OURS))[0]
        proxy = self.proxy([member.endpoint], "--enable-v2")
        ctl(proxy, "put", "k", "v")
        client = self.enterContext(contextlib.closing(Rest(proxy)))
        self.assertEqual(client.request("PUT", "/v2/keys/k?value=1").status, 201)
        member.pause()
        client.connection.request("PUT", "/v2/keys/k?value=2")
        self.assertEqual(select.select([client.connection.sock], [], [], 8)[0], [], "a member's own timeout is 7 s")
        member.resume()
        self.assertEqual(client.connection.getresponse().status, 200)

    def test_a_proxy_that_serves_tls_advertises_https(self):
        members, tls = self.enterContext(EtcdCluster(1, kind=OURS)), certificates.make(self.scratch())
        for registration in ([], ["--resolver-prefix=/proxies", "--resolver-ttl=60"]):
            address = f"127.0.0.1:{cluster.free_port()}"
            self.serving(support.PROXY, "--endpoints", members.endpoint, "--listen-addr", address,
                         "--cert-file", tls.cert, "--key-file", tls.key, *registration)
            if registration:  # gRPC's resolver takes no scheme
                wait_for(lambda address=address: f'"Addr":"{address}"' in ctl(members, "get", "--prefix", "/proxies"), "the record")
            listed = json.loads(ctl(f"https://{address}", "--cacert", tls.ca, "member", "list", "-w", "json"))
            self.assertEqual(listed["members"][0]["clientURLs"], [f"https://{address}"])

    def test_commands_for_each_member_do_not_ask_the_proxy_three_times(self):
        members, address = self.enterContext(EtcdCluster(3, kind=OURS)), f"127.0.0.1:{cluster.free_port()}"
        self.serving(support.PROXY, "--endpoints", ",".join(members.endpoints), "--listen-addr", address)
        for words in ("endpoint health", "endpoint status", "endpoint hashkv", "defrag"):
            done = cluster.try_ctl(address, *words.split(), "--cluster", program=cluster.GATEHOUSECTL)
            self.assertEqual((done.returncode, done.stdout), (1, ""), words)
            self.assertIn("pass a member's own address in --endpoints", done.stderr)
            ctl(members[0], *words.split(), "--cluster", program=cluster.GATEHOUSECTL)

    def test_auto_sync_skips_the_proxy_itself(self):
        members, port = EtcdCluster(1, self.scratch(), kind=OURS).create(), cluster.free_port()
        self.addCleanup(members.stop)
        members[0].argv.append(f"--advertise-client-urls=http://127.0.0.1:{port},http://localhost:{port},{members[0].client_url}")
        members.start()
        proxy = self.serving(support.PROXY, "--endpoints", members.endpoint, f"--listen-addr=127.0.0.1:{port}",
                             "--endpoints-auto-sync-interval=100ms")
        self.assertIn(f'"endpoints":["{members[0].client_url}"]', self.assert_logs(proxy, "endpoints refreshed"))

    def test_a_watch_is_canceled_when_a_reload_leads_to_another_cluster(self):
        first, second = (self.enterContext(EtcdCluster(1)) for _ in range(2))
        address, file = f"127.0.0.1:{cluster.free_port()}", self.scratch() / "proxy.yaml"
        file.write_text(f"endpoints: [{first.endpoint}]\n")
        self.serving(support.PROXY, "--config-file", file, "--listen-addr", address)
        command = [*cluster.DIE_WITH_PARENT, cluster.oracle_bin() / "etcdctl", "--endpoints", address, "watch", "--rev=1", "k"]
        watch = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(watch.kill)
        ctl(first, "put", "k", "first")
        self.assertEqual([watch.stdout.readline() for _ in range(3)], ["PUT\n", "k\n", "first\n"])
        for _ in range(3):
            ctl(second, "put", "k", "second")
        file.write_text(f"endpoints: [{second.endpoint}]  # another cluster\n")
        output = watch.communicate(timeout=cluster.COMMAND_TIMEOUT_S)[0]
        self.assertIn("watch was canceled", output)
        self.assertNotIn("second", output)


if __name__ == "__main__":
    support.main()
