#!/usr/bin/env tests/python
"""One disk hangs or crawls, at default timeouts. The leader hands over, probes name the disk, no kept-alive lease is lost,
and through the proxy new writes pause for at most 2 s and watches for at most 5 s. If all disks are slow, the leader stays.

    stall_test.py --client PROGRAM --failing-fsync LIBRARY [--member KIND] [--proxy PROGRAM] [--only CASE]
"""

import concurrent.futures
import contextlib
import itertools
import pathlib
import subprocess
import threading
import time
import unittest.mock

from tests.crash import failover, support
from tests.lib import cluster

HANG, CRAWL = "!", "~"  # see failing_fsync.c
TTL_S = 5
STALLED_S = 8.0
MAX_WRITE_PAUSE_S, MAX_WATCH_PAUSE_S = 2.0, 5.0


def expect(condition, complaint):
    if not condition:
        raise support.Wrong(complaint)


def status(member):
    return failover.post(member, "/v3/maintenance/status", "{}", 10)[1]


def put(server, body=failover.PUT, timeout_s=10):
    answer = failover.post(server, "/v3/kv/put", body, timeout_s)
    return answer is not None and answer[0] == 200


def etcdctl(stack, server, *words):
    process = subprocess.Popen([*cluster.DIE_WITH_PARENT, cluster.oracle_bin() / "etcdctl", "--endpoints", server.endpoint, *words],
                               stdout=subprocess.PIPE, text=True)
    stack.callback(process.kill)
    return process


def longest_pause(times, began, ended):
    return max(b - a for a, b in itertools.pairwise([began, *(at for at in times if began < at < ended), ended]))


def write_until(server, deadline):
    """The times at which the writes of one sequential client succeeded."""
    times = []
    while time.monotonic() < deadline:
        if put(server):
            times.append(time.monotonic())
        time.sleep(0.02)
    return times


def start_writes_until(server, deadline):
    """The times at which writes succeeded that did not wait for one another."""
    times = []
    with concurrent.futures.ThreadPoolExecutor(200) as pool:
        while time.monotonic() < deadline:
            pool.submit(lambda: put(server, timeout_s=3) and times.append(time.monotonic()))
            time.sleep(0.02)
    return sorted(times)


def expect_probes_name(member, directory):
    for path in ("/readyz", "/health") * 2:
        answer = cluster.http_get(member.health_port, path, 2)
        expect(answer and answer[0] == 503 and b"disk stalled" in answer[1] and bytes(directory) in answer[1], f"{path}: {answer}")
    expect(cluster.http_get(member.health_port, "/livez", 2) == (200, b"ok\n"), "/livez fails")
    expect(b"gatehouse_disk_stalled 1" in cluster.http_get(member.health_port, "/metrics", 2)[1], "no metric shows the stall")
    expect("disk stalled" in str(status(member).get("errors")), "the status has no error")


def one_disk(stack, options, members, switch, at_leader, how):
    leader = failover.leader_of(members)
    victim = leader if at_leader else next(member for member in members if member is not leader)
    healthy = [member for member in members if member is not victim]
    proxy = stack.enter_context(cluster.Proxy([member.endpoint for member in (victim, *healthy)], options.proxy))
    holders = []
    for lease, server in enumerate([*members, proxy, proxy, proxy], 1):
        expect(failover.post(server, "/v3/lease/grant", f'{{"ID":{lease},"TTL":{TTL_S}}}', 10)[0] == 200, "no lease")
        holders.append(etcdctl(stack, server, "lease", "keep-alive", str(lease)))
        holders[-1].stdout.readline()
    events = [[] for _ in members]
    for seen in events:
        lines = etcdctl(stack, proxy, "watch", "failover").stdout
        threading.Thread(target=seen.extend, args=((time.monotonic() for _ in lines),), daemon=True).start()
    cluster.wait_for(lambda: put(proxy) and all(events), "the watches")

    switch.write_text(how + victim.data_dir.name)
    began = time.monotonic()
    writes = [start_writes_until(proxy, began + STALLED_S)]
    expect(int(status(healthy[0])["leader"]) != int(status(victim)["header"]["member_id"]), "the stalled member leads")
    expect(at_leader or failover.leader_of(members) is leader, "a follower's disk changed the leader")
    if how == HANG:
        expect_probes_name(victim, victim.data_dir / "member/wal")
    switch.unlink()
    cluster.wait_for(victim.healthy, "the member to recover")
    left = failover.post(victim, "/v3/lease/leases", "{}", 10)[1].get("leases", [])
    expect(len(left) == len(holders) and all(each.poll() is None for each in holders), f"leases were lost; left: {left}")
    for what, series, bound in (("writes", writes, MAX_WRITE_PAUSE_S), ("watches", events, MAX_WATCH_PAUSE_S)):
        pause = max(longest_pause(times, began, began + STALLED_S) for times in series)
        print(f"  {what} paused for {pause:.2f} s")
        expect(pause <= bound, f"{what} paused for more than {bound:g} s")


def database_only(_stack, _options, members, switch):
    leader = failover.leader_of(members)
    other = next(member for member in members if member is not leader)
    switch.write_text(f"{HANG}{leader.data_dir.name}/member/snap")
    large = '{"key":"aw==","value":"' + "A" * 1_400_000 + '"}'
    for _ in range(400):
        put(other, large, 3)
        if failover.leader_of(members) is not leader:
            break
    expect(failover.leader_of(members) is not leader, "the stalled member leads")
    expect_probes_name(leader, leader.data_dir / "member/snap")
    expect(put(other), "no write after the transfer")


def all_disks(_stack, _options, members, switch):
    term = status(failover.leader_of(members))["raftTerm"]
    switch.write_text(CRAWL + ".wal")
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        expect(all(pool.map(write_until, members, [time.monotonic() + STALLED_S] * 3)), "no write succeeded")
    expect({status(member)["raftTerm"] for member in members} == {term}, "the leader changed")


CASES = {
    "leader-hangs": (one_disk, True, HANG),
    "leader-crawls": (one_disk, True, CRAWL),
    "follower-hangs": (one_disk, False, HANG),
    "follower-crawls": (one_disk, False, CRAWL),
    "database-hangs": (database_only,),
    "all-crawl": (all_disks,),
}


def main():
    def extra(parser):
        parser.add_argument("--proxy", type=lambda given: pathlib.Path(given).resolve())
        parser.add_argument("--only", choices=CASES, action="append")
    options = support.parse(__doc__, extra)
    if cluster.kind_of(options.member) != cluster.OURS:
        raise cluster.NotHere("its fsync cannot be made slow")
    for name in options.only or CASES:
        print(name, flush=True)
        case, *arguments = CASES[name]
        with support.scratch() as directory, contextlib.ExitStack() as stack:
            switch = directory / "switch"
            with unittest.mock.patch.dict("os.environ", LD_PRELOAD=str(pathlib.Path(options.failing_fsync).resolve()),
                                          GATEHOUSE_FAIL_FSYNC=str(switch)):
                running = stack.enter_context(cluster.EtcdCluster(3, directory, kind=options.member))
            case(stack, options, running.members, switch, *arguments)
    return 0


support.run(main)
