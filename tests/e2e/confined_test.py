#!/usr/bin/env tests/python
"""The programs under the restrictions of older container runtimes and of resource limits."""

import sys

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster

# Becomes the program in its arguments, under a seccomp filter that fails clone3 (435 on every architecture) with EPERM.
WITHOUT_CLONE3 = (sys.executable, "-c", """
import ctypes, os, struct, sys
rules = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in (
    (0x20, 0, 0, 0), (0x15, 0, 1, 435), (0x06, 0, 0, 0x50001), (0x06, 0, 0, 0x7fff0000))))
prctl = ctypes.CDLL(None).prctl
prctl.argtypes = [ctypes.c_int, ctypes.c_ulong, ctypes.c_char_p, ctypes.c_ulong, ctypes.c_ulong]
assert prctl(38, 1, None, 0, 0) == 0 and prctl(22, 2, struct.pack("HP", 4, ctypes.addressof(rules)), 0, 0) == 0
os.execv(sys.argv[1], sys.argv[1:])
""")


class Confined(Case):
    def check_writes(self, *launcher):
        with cluster.data_limit(1 << 30, *launcher):
            members = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--quota-backend-bytes=268435456"], kind=cluster.OURS))
            proxy = self.proxy(members.endpoints)
        tool = cluster.GATEHOUSECTL
        self.assertEqual(cluster.command(*launcher, tool, f"--endpoints={proxy.endpoint}", "put", "k", "v" * 100_000), (0, "OK\n", ""))

    def test_clone3_is_denied(self):
        self.check_writes(*WITHOUT_CLONE3)

    def test_the_address_space_is_limited(self):
        self.check_writes("prlimit", f"--as={4 << 30}", "--")


if __name__ == "__main__":
    support.main()
