#!/usr/bin/env tests/python
"""How soon DNS follows a host that hangs or is replaced, with default flags. Fails if a target is missed."""

import argparse
import contextlib
import json
import pathlib
import socket
import sys
import tempfile
import time
from collections.abc import Callable

from tests.bench import side_by_side
from tests.lib import cluster, dns_message

HUNG_TARGET_S = 25
NAME_TARGET_S = 35
HOSTS = ("127.0.0.2", "127.0.0.3")


class Site:
    """One member, and a proxy that serves DNS."""

    def __init__(self, stack: contextlib.ExitStack, programs: pathlib.Path) -> None:
        self.stack, self.programs = stack, programs
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        self.members = stack.enter_context(cluster.EtcdCluster(1, kind=cluster.OURS))
        self.dns_port = cluster.free_port()
        self.proxy(f"--dns-addr=127.0.0.1:{self.dns_port}", "--dns-zones=cluster.local")

    def proxy(self, *flags: str) -> cluster.Daemon:
        directory = tempfile.mkdtemp(dir=self.home)
        return self.stack.enter_context(cluster.Proxy(self.members.endpoints, self.programs / "gatehouse-proxy", directory,
                                                      [f"--data-dir={directory}/data", *flags]))

    def host(self, service: str, address: str, keeps: bool) -> list[cluster.Daemon]:
        """Starts the application and the proxy of a host with the instance "one"."""
        port = cluster.free_port()
        application = cluster.Daemon(f"{service}-{address}", [sys.executable, "-m", "http.server", "-b", address, str(port)], self.home)
        self.stack.callback(application.kill)
        application.spawn()
        config = self.home / f"{service}-{address}.yaml"
        config.write_text(json.dumps({"services": [{"name": service, "instance": "one", "port": port,
                                                    **({"keep-if-lost": "10m"} if keeps else {})}]}))
        processes = [application, self.proxy(f"--config-file={config}", f"--services-address={address}")]
        cluster.wait_for(lambda: self.leads_to(service, address), f"{service} to be registered", 60)
        time.sleep(1)  # for its marker
        return processes

    def leads_to(self, name: str, address: str) -> bool:
        return socket.inet_aton(address) in dns_message.ask(self.dns_port, dns_message.question(f"{name}.cluster.local"))


def seconds_until(condition: Callable[[], bool], what: str) -> float:
    began = time.monotonic()
    cluster.wait_for(condition, what, 120)
    return time.monotonic() - began


def hang(site: Site) -> float:
    for process in site.host("hung", HOSTS[0], keeps=True):
        process.pause()
        site.stack.callback(process.resume)
    return seconds_until(lambda: not site.leads_to("hung", HOSTS[0]), "the hung host to leave DNS")


def replace(site: Site, service: str, keeps: bool) -> float:
    """The time from the moment at which the name no longer leads to the dead host."""
    old = site.host(service, HOSTS[0], keeps)
    site.host(service, HOSTS[1], keeps)
    for process in old:
        process.kill()
    seconds_until(lambda: not site.leads_to(f"one.{service}", HOSTS[0]), "the name to become free")
    return seconds_until(lambda: site.leads_to(f"one.{service}", HOSTS[1]), "the replacement to take the name")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        site = Site(stack, side_by_side.shipped_directory(options))
        figures = [("A hung host with `keep-if-lost` leaves DNS", hang(site), HUNG_TARGET_S),
                   ("A replacement takes a name that has become free", replace(site, "plain", keeps=False), NAME_TARGET_S),
                   ("The same with `keep-if-lost`", replace(site, "kept", keeps=True), NAME_TARGET_S)]
    rows = [f"| {what} | {seconds:.0f} | {target} |" for what, seconds, target in figures]
    side_by_side.finish("Lost host", ["one run"], ["| | Seconds | Target |", "|---|---:|---:|", *rows], options.record)
    if any(seconds > target for _, seconds, target in figures):
        sys.exit("a target was missed")


if __name__ == "__main__":
    main()
