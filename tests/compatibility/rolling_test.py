#!/usr/bin/env tests/python
"""Upgrades three members and two proxies one at a time, then rolls them back, under the checked load of tests/crash/go.

In each mixed cluster, every member leads once, and a restarted member catches up from a snapshot. One proxy is restarted on
its saved mirror; the other hands its sockets over. GATEHOUSE_SEED repeats the load's choices.
"""

import contextlib
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import tempfile
import time

from tests.compatibility import support
from tests.compatibility.deployment import Deployment, deployed, run, scrape
from tests.lib import cluster, dns_message, seeds

SNAPSHOT_COUNT = 100
SERVICE_TTL_S = 5


class UpgradedProxy(cluster.Proxy):
    """A proxy that changes its program with `gatehouse-proxy upgrade`."""

    def __init__(self, servers: Deployment, name: str, *flags: str) -> None:
        self.link = servers.directory / name / "gatehouse-proxy"
        self.link.parent.mkdir()
        self.link.symlink_to(servers.programs.proxy)
        self.successors: list[int] = []
        super().__init__(servers.endpoints, self.link, self.link.parent, flags)

    def upgrade(self, program: pathlib.Path) -> None:
        self.link.unlink()
        self.link.symlink_to(program)
        self.successors.append(int(run(program, "upgrade", [self.process.pid, *self.successors][-1]).split()[1]))
        assert program.samefile(f"/proc/{self.successors[-1]}/exe")

    def __exit__(self, *error: object) -> None:
        for pid in self.successors:
            with contextlib.suppress(OSError):
                if str(self.link.parent) in pathlib.Path(f"/proc/{pid}/cmdline").read_text():
                    os.kill(pid, signal.SIGKILL)
        super().__exit__(*error)


class GroupHost(cluster.Proxy):
    """An application host of the group "apps", with one instance of the service "app"."""

    def __init__(self, servers: Deployment, programs: support.Programs, number: int) -> None:
        directory = pathlib.Path(tempfile.mkdtemp(dir=servers.directory))
        config = directory / "services.yaml"
        config.write_text(json.dumps({"services": [{"name": "app", "instance": f"i{number}", "port": 80, "check": "none"}]}))
        self.dns_port = cluster.free_port()
        super().__init__(servers.endpoints, programs.proxy, directory, [
            f"--config-file={config}", f"--data-dir={directory / 'data'}", "--services-group=apps", f"--services-ttl={SERVICE_TTL_S}s",
            f"--services-address=127.0.0.{number + 2}", f"--dns-addr=127.0.0.1:{self.dns_port}", "--dns-zones=cluster.local"])

    def addresses(self) -> int:
        return dns_message.ask(self.dns_port, dns_message.question("app.cluster.local"))[7]

    def states(self) -> list[str]:
        return sorted(each["state"] for each in json.loads(scrape(self.port, "/cluster/services?service=app&state=all"))["instances"])


def metric(member: cluster.Member, name: str) -> float:
    return sum(map(float, re.findall(rf"(?m)^{name}(?:{{.*}})? (\S+)$", scrape(member.health_port))))


def revision(member: cluster.Member) -> float:
    return metric(member, "etcd_debugging_mvcc_current_revision")


def wait_for_writes(servers: Deployment, count: int) -> None:
    running = [member for member in servers.members if member.alive()]
    target = max(map(revision, running)) + count
    cluster.wait_for(lambda: min(map(revision, running)) >= target, f"{count} more writes on every running member")


def replace_member(servers: Deployment, member: cluster.Member, program: pathlib.Path) -> None:
    member.check_alive()
    code = member.stop()
    assert code in (0, -signal.SIGTERM), f"{member.name} exited with {code}"
    wait_for_writes(servers, 3 * SNAPSHOT_COUNT)
    member.argv[0] = str(program)
    member.start()
    assert program.samefile(f"/proc/{member.process.pid}/exe")
    cluster.wait_for(lambda: metric(member, "etcd_network_snapshot_receive_success"), f"{member.name} to receive a snapshot")


def move_leader(servers: Deployment, member: cluster.Member) -> None:
    ids = {each["name"]: each["ID"] for each in json.loads(servers.ctl("member", "list", "-w", "json"))["members"]}
    servers.ctl("move-leader", f"{ids[member.name]:x}", endpoint=",".join(servers.endpoints))
    wait_for_writes(servers, 50)


def roll(servers: Deployment, agent: UpgradedProxy, to: support.Programs) -> None:
    """One proxy goes first and one last, so that each release's proxy runs in front of the other's members."""
    agent.upgrade(to.proxy)
    # A leader keeps its log for a while after it has sent a snapshot, so each snapshot needs another sender.
    for member, sender in zip(servers.members, [*servers.members[1:], servers.members[0]]):
        move_leader(servers, sender)
        replace_member(servers, member, to.member)
        for leader in servers.members:
            move_leader(servers, leader)
        print(f"{member.name} runs {to.member} at revision {revision(member):.0f}", flush=True)
    assert servers.proxy.stop() == 0
    servers.proxy.command = [str(to.proxy)]
    servers.proxy.start()
    wait_for_writes(servers, 50)
    for proxy in (servers.proxy, agent):
        assert json.loads(servers.ctl("get", "", "--prefix", "-w", "json", endpoint=proxy.endpoint))["kvs"]


def check_service_handover(servers: Deployment, releases: tuple[support.Programs, ...]) -> None:
    """A service's record and its marker are never deleted. Runs after the load, whose check allows no other writer."""
    def records() -> list[tuple[str, str, int]]:
        pairs = json.loads(servers.ctl("get", "/skydns-status/", "/skydns0", "-w", "json")).get("kvs", [])
        return [(pair["key"], pair["value"], pair["create_revision"]) for pair in pairs]
    config = servers.directory / "services.yaml"
    config.write_text(json.dumps({"services": [{"name": "web", "instance": "one", "port": 80, "check": "none", "keep-if-lost": "1m"}]}))
    with UpgradedProxy(servers, "host", f"--config-file={config}", f"--services-ttl={SERVICE_TTL_S}s") as proxy:
        cluster.wait_for(lambda: len(records()) == 2, "the service to be registered")
        registered = records()
        for programs in releases:
            proxy.upgrade(programs.proxy)
            time.sleep(SERVICE_TTL_S + 2)  # lets a lease that is no longer renewed expire
            assert records() == registered


def check_mixed_group(servers: Deployment, previous: support.Programs, current: support.Programs) -> None:
    """Each release's host resolves the other's instance, and sees its drain, its loss and its return."""
    with contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(GroupHost(servers, programs, number)) for number, programs in enumerate((previous, current))]

        def expect(reader: GroupHost, *states: str) -> None:
            cluster.wait_for(lambda: reader.states() == list(states) and reader.addresses() == states.count("healthy"),
                             f"{reader.name} to see {states}")

        for host, reader in (hosts, reversed(hosts)):
            expect(reader, "healthy", "healthy")
            for tool in (previous.ctl, current.ctl):
                run(tool, "service", "drain", "app", "--min-healthy=1", f"--proxy={host.endpoint}")
                expect(reader, "drained", "healthy")
                code, _, error = cluster.command(tool, "service", "drain", "app", "--min-healthy=1", f"--proxy={reader.endpoint}")
                assert code == 1 and "would have 0 healthy instances" in error, error
                run(tool, "service", "resume", "app", "--wait", f"--proxy={host.endpoint}")
                expect(reader, "healthy", "healthy")
            host.kill()
            expect(reader, "healthy", "lost")
            host.start()
            expect(host, "healthy", "healthy")


def check_backup(servers: Deployment, releases: tuple[support.Programs, ...]) -> None:
    last = max(map(revision, servers.members))
    cluster.wait_for(lambda: metric(servers.members[0], "gatehouse_backup_revision") >= last, "the backup to catch up")
    expected = servers.ctl("endpoint", "hashkv").split(", ")[1]
    for number, programs in enumerate(releases):
        restored = servers.directory / f"restored-{number}"
        run(programs.ctl, "backup", "verify", servers.backup)
        run(programs.ctl, "backup", "restore", servers.backup, "--bump-revision=0", f"--data-dir={restored}")
        assert run(programs.ctl, "hashkv", restored / "member/snap/db").split(", ")[0] == expected


def main() -> None:
    previous, current = support.previous_and_current(__doc__)
    client = support.prerequisite("tests/crash/build_go") / "history-client"
    seed = str(seeds.announce(random.randrange(1_000_000)))
    with (deployed(previous, 3, f"--snapshot-count={SNAPSHOT_COUNT}", "--snapshot-catchup-entries=50") as servers,
          UpgradedProxy(servers, "agent", "--experimental-serializable-ordering") as agent):
        lease = servers.ctl("lease", "grant", 3600).split()[1]
        with subprocess.Popen([*cluster.DIE_WITH_PARENT, client, "-seed", seed, "-clients", "10", "-pace", "15ms",
                               "-proxies", f"{servers.proxy.endpoint},{agent.endpoint}", *servers.endpoints],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
            assert load.stdout and load.stdout.readline() == "ready\n"
            roll(servers, agent, current)
            roll(servers, agent, previous)
            verdict = load.communicate("check\n")[0]
        print(verdict, end="")
        assert verdict.startswith("ok ")
        assert all(lease in servers.ctl("lease", "list", endpoint=endpoint) for endpoint in servers.endpoints)
        assert servers.ctl("alarm", "list") == ""
        check_backup(servers, (previous, current))
        check_service_handover(servers, (current, previous))
        check_mixed_group(servers, previous, current)
    with deployed(current, 1) as servers:
        check_mixed_group(servers, previous, current)


if __name__ == "__main__":
    main()
