"""Reads the remedies that members and `doctor` print, and carries them out."""

import json
import re
import shlex
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import put
from tests.cluster.history_support import HistoryCase, tool
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for


def run_tool(endpoints: str, *argv: str) -> cluster.Completed:
    return cluster.try_ctl(endpoints, *argv, program=support.MEMBER_BINARY().with_name("gatehousectl"), timeout_s=60)


def problems(endpoints: str) -> list[str]:
    """Doctor's problems with the cluster, each with its remedy. The disks of a busy test machine are left out."""
    findings = json.loads(run_tool(endpoints, "--command-timeout=2s", "doctor", "-w", "json").stdout)
    return [f"{each['text']} -> {each.get('advice')}" for each in findings if each["verdict"] == "problem" and each["about"] != "disks"]


def await_problem(endpoints: str, pattern: str) -> str:
    return str(wait_for(lambda: [each for each in problems(endpoints) if re.search(pattern, each)], f"doctor to report {pattern!r}")[0])


def change_members(through: cluster.Member, *argv: str) -> str:
    """Repeats the command while the members have not been connected for long enough."""
    def attempt() -> str:
        done = run_tool(through.endpoint, *argv)
        assert done.returncode == 0 or "unhealthy cluster" in done.stderr, done.stderr
        return done.stdout
    wait_for(lambda: put(through, "probe") is None, "a leader")
    return str(wait_for(attempt, " ".join(argv)))


def force(member: cluster.Member) -> None:
    """Restarts it once with --force-new-cluster."""
    member.stop()
    member.argv.append("--force-new-cluster")
    member.start()
    member.stop()
    member.argv.pop()
    member.start()


def move(member: cluster.Member) -> None:
    """Gives it another peer URL from its next start."""
    former, member.peer_url = member.peer_url, f"http://127.0.0.1:{cluster.free_port()}"
    member.argv = [word.replace(former, member.peer_url) for word in member.argv]


class RemedyCase(HistoryCase):
    def follow(self, remedy: str, member: cluster.Member, through: cluster.Member) -> None:
        """Takes the printed steps in their order, and no others. They must make `member` a voter in the cluster of `through`."""
        printed = ""
        for step in re.findall(r"`.*?`|stop (?:it|this member)|move its data directory aside|restart \S+ once with --force-new-cluster|"
                               "the settings that this prints", remedy):
            if step.startswith("stop"):
                member.stop()
            elif step.startswith("move"):
                if member.data_dir.exists():
                    member.data_dir.rename(member.data_dir.with_suffix(".aside"))
            elif step.startswith("restart"):
                self.assertIn(step.split()[1], (through.name, through.peer_url))
                force(through)
            elif step == "`gatehousectl snapshot save FILE`":
                tool("--endpoints", member.endpoint, "snapshot", "save", member.data_dir.with_suffix(".db"))
            elif step.startswith("`gatehousectl"):
                printed = change_members(through, *shlex.split(step.strip("`"))[1:])
            elif step.startswith("`mkdir"):
                subprocess.run(["sh", "-c", step.strip("`")], check=True)
            else:
                self.assertEqual(step, "the settings that this prints")
                self.join(member, printed)
                return
        self.fail(f"the remedy does not start the member: {remedy}")

    def join(self, member: cluster.Member, printed: str) -> None:
        member.argv += [f"--{name.lower().replace('_', '-')}={value}" for name, value in re.findall(r'ETCD_(\w+)="(.*)"', printed)]
        member.spawn()
        self.await_member(member)

    def await_health(self, members: EtcdCluster) -> None:
        wait_for(lambda: not problems(members.endpoint), "doctor to find no problem")
