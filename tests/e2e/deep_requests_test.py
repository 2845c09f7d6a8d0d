#!/usr/bin/env tests/python
"""Deeply nested requests must not exhaust the proxy's stack.    deep_requests_test.py [--proxy PROGRAM] [TEST]"""


import grpc

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc

REQUEST_TXN, SUCCESS = b"\x22", b"\x12"


class DeepRequests(Case):
    def test_a_transaction_nested_as_deeply_as_its_size_allows(self):
        heads, size = [], 0
        for tag in [REQUEST_TXN, SUCCESS] * 180_000:
            heads.append(tag + etcd_grpc.varint(size))
            size += len(heads[-1])
        etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS))
        for flag in ("--mirror=/a", "--namespace=/n/", "--experimental-serializable-ordering"):
            client = etcd_grpc.Client(self.proxy(etcd.endpoints, flag).endpoint)
            self.addCleanup(client.close)
            with self.assertRaisesRegex(grpc.RpcError, "unmarshalling", msg=flag):
                client.call(etcd_grpc.TXN, b"".join(reversed(heads)))
            self.assertIsNone(client.value("/a"))


if __name__ == "__main__":
    support.main()
