#!/usr/bin/env tests/python
"""Under RLIMIT_DATA, a proxy survives a heap in which every other page is free.    fragmented_heap_test.py [--proxy PROGRAM]"""

import pathlib

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, etcd_grpc
from tests.lib import cluster, mirrors

KEYS = [f"/k/{i:05}" for i in range(72_000)]
VALUE = b"v" * 3800  # one page with its key
PUT, DELETE = "f2", "f3"  # fields of RequestOp
MAX_MAPPINGS = 65_530 // 4  # of the usual vm.max_map_count, which this host may have raised


def apply(client, operation, keys, **fields):
    message = etcd_grpc.message
    for first in range(0, len(keys), 128):
        batch = (message(f2=message(**{operation: message(f1=key, **fields)})) for key in keys[first:first + 128])
        revision = client.call(etcd_grpc.TXN, b"".join(batch), timeout_s=60).revision
    return revision


class FragmentedHeap(AuthCase):
    def test_every_other_mirrored_value_is_deleted(self):
        members = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--unsafe-no-fsync"], kind=cluster.OURS))
        writer, proxies = self.client(members[0].endpoint), {}
        apply(writer, PUT, KEYS, f2=VALUE)
        for mib in (511, 2048):  # with and without the allocator's hooks
            with cluster.data_limit(mib << 20, "env", "MALLOC_CONF=dirty_decay_ms:0"):  # instead of waiting ten seconds
                proxies[mib] = self.proxy(members.endpoints, "--threads=2", "--mirror=/k/", "--mirror-max-bytes=400MiB")
            mirrors.attract(self.client(proxies[mib].endpoint), KEYS[-1])
        loaded = {mib: cluster.memory(proxy, "RssAnon") for mib, proxy in proxies.items()}
        writer.compact(apply(writer, DELETE, KEYS[::2]))
        for mib, proxy in proxies.items():
            with self.subTest(limit_mib=mib):
                self.check(proxy, loaded[mib])

    def check(self, proxy, loaded_bytes):
        cluster.wait_for(lambda: proxy.check_alive() and cluster.memory(proxy, "RssAnon") < 0.8 * loaded_bytes, "free pages")
        client = self.client(proxy.endpoint)
        self.assertEqual([client.value(key) for key in KEYS[-2:]], [None, VALUE])
        client.put("/k/large", bytes(1_000_000))
        mirrors.attract(client, "/k/large")
        self.assertLess(pathlib.Path(f"/proc/{proxy.process.pid}/maps").read_text().count("\n"), MAX_MAPPINGS)


if __name__ == "__main__":
    support.main()
