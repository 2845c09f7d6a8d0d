#!/usr/bin/env tests/python
"""The quickstart's cluster, with a limited heap, serves four client libraries (application.py) beside paused, slow and greedy
readers (readers.py), while up to 10 MB/s are overwritten and compacted. No answer is wrong, no server exits, no alarm is raised.

The heap is RssAnon, sampled ten times a second. Between samples, RLIMIT_DATA bounds it. Neither counts the mapped database.
The seed fixes the data and each activity's choices, but not their interleaving.
"""

import collections
import contextlib
import resource

from tests.clients import support
from tests.clients.application import Application
from tests.clients.drivers import Driver
from tests.clients.readers import INTERVALS_S, Readers
from tests.clients.workload import Workload
from tests.lib import cluster
from tests.lib.etcd_grpc import Client, fields

MB = 1 << 20
UNTOUCHED_BYTES = 512 * MB  # RLIMIT_DATA also counts unused thread stacks and the address space that jemalloc retains
QUICKSTART_MEMBER_FLAGS = ["--autopilot"]
MEMORY_FIELDS = ("RssAnon", "VmData")


class Monitor:
    def __init__(self, servers, workload, heap_bytes):
        self.servers, self.workload, self.heap_bytes = servers, workload, heap_bytes
        self.peaks = collections.Counter()

    def sample_memory(self, _):
        for server in self.servers:
            if not server.alive():
                self.workload.over.set()
                continue
            for field in MEMORY_FIELDS:
                with contextlib.suppress(IndexError):  # the process is exiting
                    self.peaks[server, field] = max(self.peaks[server, field], cluster.memory(server, field))
            assert self.peaks[server, "RssAnon"] <= self.heap_bytes, f"{server.name} exceeded the heap limit"

    def check_alarms(self, _):
        alarms = self.workload.client.call("/etcdserverpb.Maintenance/Alarm", b"").fields.get(2, [])
        assert not alarms, f"alarms were raised: {list(map(fields, alarms))}"

    def report(self):
        for activity, outcomes in sorted(self.workload.outcomes.items()):
            print(f"{activity}: " + "; ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common()))
        for server in self.servers:
            print(f"{server.name}: " + ", ".join(f"peak {field} {self.peaks[server, field] // MB} MB" for field in MEMORY_FIELDS))


def run(options, directory, stack):
    drivers = [stack.enter_context(Driver(language, directory)) for language in options.clients]
    heap_bytes = options.heap_mb * MB
    with cluster.sized_for(heap_bytes):
        members = stack.enter_context(cluster.EtcdCluster(3, directory, QUICKSTART_MEMBER_FLAGS, kind=options.member))
        proxy = cluster.Proxy(members.endpoints, options.proxy, directory).start()
    stack.callback(proxy.kill)
    servers = [*members.members, proxy]
    for server in servers:
        resource.prlimit(server.process.pid, resource.RLIMIT_DATA, (heap_bytes + UNTOUCHED_BYTES,) * 2)

    workload = Workload(stack.enter_context(contextlib.closing(Client(members.endpoints[0]))), options.seed)
    monitor, lock_holders = Monitor(servers, workload, heap_bytes), {}
    applications = [Application(f"{driver.language}/{server.name}", driver, server.endpoint, workload, lock_holders)
                    for index, driver in enumerate(drivers) for server in (members.members[index % 3], proxy)]
    for application in applications:
        application.start()
    Readers(members.endpoints, workload).start(options.readers, "at a member")
    Readers(proxy.endpoints, workload).start(options.readers, "at the proxy")
    for activity, interval_s in ((workload.overwrite, 0.1), (workload.compact, 10), (monitor.sample_memory, 0.1),
                                 (monitor.check_alarms, 0.5)):
        workload.repeat(activity, interval_s)

    workload.over.wait(options.seconds)
    failures = workload.finish() if all(server.alive() for server in servers) else []
    monitor.report()
    print("database files, MB:", *((member.data_dir / "member/snap/db").stat().st_size // MB for member in members.members))
    return [f"{server.name} exited with {server.process.returncode}" for server in servers if not server.alive()] or failures


if __name__ == "__main__":
    parser = support.argument_parser(__doc__)
    parser.add_argument("--seconds", type=float, default=300)
    parser.add_argument("--heap-mb", type=int, default=512, help="the limit for each server")
    support.add_selection(parser, "--readers", INTERVALS_S)
    support.main(run, parser.parse_args())
