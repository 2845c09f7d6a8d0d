"""A member and a proxy that are sized for little memory, and must stay within it."""

import collections
import contextlib
import random
import resource
import threading

from tests.e2e.auth_support import AuthCase
from tests.lib import cluster

HEAP_BYTES = 512 << 20
FORWARDING = "--mirror-by-use=false"


class SmallServers(AuthCase):
    def small(self, start, *launcher):
        """Starts a server that sizes itself for HEAP_BYTES, and checks its peak at the end."""
        with cluster.sized_for(HEAP_BYTES, *launcher):
            server = start()
        # The limit also counts address space that is not in use.
        resource.prlimit(server.process.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
        peaks, done = collections.Counter(), threading.Event()

        def sample():
            for field in ("RssAnon", "RssFile"):
                peaks[field] = max(peaks[field], cluster.memory(server, field))

        def follow():
            with contextlib.suppress(OSError, IndexError):  # the server has exited
                while not done.wait(0.1):
                    sample()

        def check():
            done.set()
            follower.join()
            sample()
            self.assertLess(peaks["RssAnon"], HEAP_BYTES)
            # Samples miss short peaks. VmHWM has them, but includes mapped files, which the kernel may have evicted since.
            self.assertLess(cluster.memory(server, "VmHWM") - peaks["RssFile"], HEAP_BYTES)

        follower = threading.Thread(target=follow, daemon=True)
        follower.start()
        self.addCleanup(check)
        return server

    def start_member(self, *flags):
        self.keep(member := cluster.EtcdCluster(1, self.scratch(), ["--threads=2", *flags], kind=cluster.OURS).start().members[0])
        return member

    def servers(self, sizes, *flags, proxy_flag=FORWARDING):
        member = self.small(lambda: self.start_member(*flags))
        self.kv = self.client(member.endpoint)
        self.fill(sizes)
        return member, self.small(lambda: self.proxy([member.endpoint], "--threads=2", proxy_flag, *flags))

    def fill(self, sizes):
        values = random.Random(1)
        self.data = [(b"/k/%05d" % i, values.randbytes(size)) for i, size in enumerate(sizes)]
        for key, value in self.data:
            self.kv.put(key, value)
