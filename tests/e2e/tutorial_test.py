#!/usr/bin/env tests/python
"""Runs the `console` blocks of the README and the manual, on free ports.    tutorial_test.py [--proxy PROGRAM] [TEST]

Each command must succeed and print the lines that follow it on the page, where "..." matches any text.
"""

import contextlib
import os
import re
import signal
import subprocess

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL

DONE = "<command done>"
TIMEOUT_S = 150


def steps(page: str) -> list[tuple[str, str]]:
    """Pairs of a command and its expected output."""
    session = "".join(re.findall(r"(?ms)^```console\n(.*?)^```", page))
    return re.findall(r"(?m)^\$ (.*<<'END'\n(?:.*\n)*?END$|(?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", session)


def script_for(command: str) -> str:
    # A service is registered after its first check, which a script can outrun but a reader cannot.
    wait = f"until [[ $({command}) ]]; do sleep 0.1; done\n" if command.startswith("dig ") else ""
    return f"{wait}{command}\n(($? == 0)) || exit 1\necho '{DONE}'\n"


class Pages(support.Case):
    def follow(self, page: str) -> None:
        commands = steps(page)
        self.assertEqual(len(commands), page.count("\n$ "))
        self.assertGreater(len(commands), 2)
        work = self.scratch()
        programs = {"gatehouse-member": cluster.server_binary(cluster.OURS), "gatehouse-proxy": support.PROXY,
                    "gatehousectl": GATEHOUSECTL}
        for name, program in programs.items():
            (work / name).symlink_to(os.path.abspath(program))
        script = "".join(script_for(command) for command, _ in commands)
        with open(work / "out", "w") as out, open(work / "err", "w") as err:
            shell = subprocess.Popen([*cluster.DIE_WITH_PARENT, "bash", "-c", script], cwd=work, start_new_session=True,
                                     env={"PATH": f"{work}:{os.defpath}", "XDG_STATE_HOME": str(work / "state")},
                                     stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(TIMEOUT_S)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        outputs = (work / "out").read_text().split(DONE)[:-1]
        for number, (command, expected) in enumerate(commands):
            self.assertLess(number, len(outputs), f"failed or hung: {command}\n{cluster.tail((work / 'err').read_text())}")
            pattern = ".*".join(map(re.escape, expected.strip().split("...")))
            self.assertRegex(outputs[number].strip(), rf"(?s)\A{pattern}\Z", command)

    def follow_alone(self, path: str) -> None:
        """The page starts its own members and proxy, on the quickstart's ports."""
        page = (cluster.ROOT / path).read_text(encoding="utf-8")
        port = re.compile(r"\b(\d{5}|2379|2380|1053)\b")
        free = {printed: str(cluster.free_port()) for printed in set(port.findall(page))}
        self.follow(port.sub(lambda found: free[found[0]], page))

    def test_tutorial(self) -> None:
        self.follow_alone("docs/tutorial.md")

    def test_proxy(self) -> None:
        self.follow_alone("docs/proxy.md")

    def test_readme(self) -> None:
        self.follow_after_quickstart("README.md")

    def follow_after_quickstart(self, path: str) -> None:
        """The examples need what the quickstart starts: three members, and a proxy that serves DNS."""
        members = self.enterContext(cluster.EtcdCluster(3, self.scratch(), ["--autopilot"], kind=cluster.OURS))
        dns_port = str(cluster.free_port())
        proxy = self.proxy(members.endpoints, "--advertise-client-url=", f"--dns-addr=127.0.0.1:{dns_port}",
                           "--dns-zones=cluster.local", "--services-address=127.0.0.1")
        page = (cluster.ROOT / path).read_text(encoding="utf-8")
        port = re.compile(r"\b([12]\d{4}|2379|1053)\b")
        ports = {printed: str(cluster.free_port()) for printed in set(port.findall(page))}
        ports |= {"23790": proxy.endpoint.rpartition(":")[2], "1053": dns_port}
        ports |= {printed: each.rpartition(":")[2] for printed, each in zip(("2379", "12379", "22379"), members.endpoints)}
        self.follow(port.sub(lambda found: ports[found[0]], page))


for guide in sorted((cluster.ROOT / "docs").glob("*.md")):
    if not hasattr(Pages, f"test_{guide.stem}") and "```console" in guide.read_text(encoding="utf-8"):
        setattr(Pages, f"test_{guide.stem}", lambda self, name=guide.name: self.follow_after_quickstart(f"docs/{name}"))


if __name__ == "__main__":
    support.main()
