#!/usr/bin/env tests/python
"""Log lines about options that scripts written for etcd match.    option_logs_test.py [TEST]"""

import json

from tests.e2e import support
from tests.lib import cluster
from tests.lib.go_cases import needs_go


def lines(member: cluster.Member, message: str) -> list[dict]:
    return [json.loads(line) for line in member.log().split("\n")[:-1] if f'"msg":"{message}"' in line]


class OptionLogs(support.Case):
    kind = cluster.OURS

    def setUp(self) -> None:
        super().setUp()
        try:
            self.binary = cluster.server_binary(self.kind)
        except cluster.NotHere as missing:
            self.skipTest(str(missing))

    def member(self, *flags: str) -> cluster.Member:
        return self.enterContext(cluster.EtcdCluster(1, self.scratch(), flags, kind=self.kind)).members[0]

    def test_thresholds_below_a_millisecond(self) -> None:
        member = self.member("--warning-unary-request-duration=1us", "--warning-apply-duration=1ns")
        port = int(member.endpoint.rpartition(":")[2])
        for _ in range(10):
            self.assertEqual(support.put(port, "slow", "1")[0], 200)
            self.assertEqual(support.get(port, "slow")[0], 200)

        def gets() -> int:
            return sum(line["response type"].endswith("/Range") for line in lines(member, "request stats"))
        cluster.wait_for(lambda: gets() >= 10, "ten gets in the log", 10)
        self.assertEqual(gets(), 10)
        applied = [line for line in lines(member, "apply request took too long") if "slow" in line["request"]]
        self.assertEqual({(line["prefix"], line["expected-duration"]) for line in applied},
                         {("", "1ns"), ("read-only range ", "1ns")})

    def test_start_line_has_typed_effective_values(self) -> None:
        member = self.member("--snapshot-catchup-entries=100", "--v2-deprecation=gone", "--max-wals=7", "--pre-vote=false", "--cors=*")
        start, = cluster.wait_for(lambda: lines(member, "starting an etcd server"), "the start line")
        expected = {"snapshot-catchup-entries": 100, "v2-deprecation": "write-only", "max-wals": 7, "pre-vote": False,
                    "quota-backend-bytes": 2 << 30, "listen-client-urls": [member.client_url], "cors": ["*"], "name": "m0",
                    "discovery-insecure-transport": True}
        self.assertEqual({name: start[name] for name in expected}, expected)

    def test_an_invalid_choice_is_named(self) -> None:
        for flag, reason in (("v2-deprecation", 'invalid value "not-yet"'), ("initial-cluster-state", "invalid value")):
            code, _, errors = cluster.command(self.binary, f"--{flag}=not-yet")
            self.assertEqual(code, 2)
            self.assertIn(f'invalid value "not-yet" for flag -{flag}: {reason}\n', errors)

    def test_a_secure_metrics_url_needs_a_certificate(self) -> None:
        with self.assertRaisesRegex(cluster.StartError, r"client TLS key/cert \(.*\) must be provided for metrics secure url"):
            self.member(f"--listen-metrics-urls=https://127.0.0.1:{cluster.free_port()}")


@needs_go
class TheSameOfEtcd(OptionLogs):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
