#!/usr/bin/env tests/python
"""Transfers that take longer than their timeout, and bulk copies by the tool."""

import json

from tests.e2e import support
from tests.e2e.backup_support import put_all, values
from tests.lib.cluster import GATEHOUSECTL, OURS, EtcdCluster, Member, ctl, try_ctl, wait_for
from tests.lib.etcd_rest import b64, post, request
from tests.lib.relay import Relay


class SlowTransfers(support.Case):
    def member(self, *flags: str) -> Member:
        member: Member = self.enterContext(EtcdCluster(1, flags=flags, kind=OURS))[0]
        return member

    def test_an_export_times_out_only_when_it_is_silent(self) -> None:
        member = self.member()
        put_all(member, {b"big": b"v" * 1_000_000})
        relay = self.enterContext(Relay(member.endpoint))
        relay.bytes_per_s = 250_000
        file = self.scratch() / "keys"
        export = ("export", "big", file, "--command-timeout=3s")
        ctl(relay, *export, program=GATEHOUSECTL)
        self.assertTrue("v" * 1_000_000 in file.read_text())
        relay.hold_after(100_000)
        code, _, error = try_ctl(relay, *export, program=GATEHOUSECTL)
        self.assertEqual(code, 1)
        self.assertIn("context deadline exceeded", error)

    def test_services_are_listed_over_a_slow_link(self) -> None:
        member = self.member()
        record = json.dumps({"host": "10.0.0.1", "port": 80, "text": "t" * 1000}).encode()
        put_all(member, {b"/skydns/local/cluster/web/h%d" % i: record for i in range(1200)})
        relay = self.enterContext(Relay(member.endpoint))
        relay.bytes_per_s = 250_000
        response = request(self.proxy([relay.endpoint]), "GET", "/cluster/services", timeout_s=60)
        self.assertEqual(response.status, 200, response.data)
        self.assertEqual(len(json.loads(response.data)["instances"]), 1200)

    def test_make_mirror_copies_in_batches_that_the_destination_accepts(self) -> None:
        source, destination = self.member(), self.member("--max-txn-ops=50")
        put_all(source, {b"k%d" % i: b"v" * (400_000 if i == 7 else i) for i in range(1100)})
        mirror = self.daemon(str(GATEHOUSECTL), f"--endpoints={source.endpoint}", "make-mirror", destination.endpoint, name="mirror")
        wait_for(lambda: mirror.check_alive() and values(destination) == values(source), "the copy")
        self.assertLess(int(post(destination, "/v3/kv/range", {"key": b64("k")})["header"]["revision"]), 60)


if __name__ == "__main__":
    support.main()
