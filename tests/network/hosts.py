"""Hosts on one switch, with a nameserver. Call network.enter() first: all of it exists only in the test's own namespace.

    host i  10.80.0.i, fd80::i  --- eth0 === port<i> -[ bridge ]-  10.80.0.254  the test, its clients and dnsmasq
                                                                   10.80.0.253  a nameserver that never answers

Each host has its own /etc/hosts, /etc/resolv.conf, /etc/nsswitch.conf and firewall.
"""

import contextlib
import pathlib
import socket
import subprocess
import sys

from tests.lib import cluster, dns_message

NAMESERVER, SILENT_NAMESERVER = "10.80.0.254", "10.80.0.253"
DOMAIN = "cluster.test"


def run(*argv: object, given: str | None = None) -> str:
    done = subprocess.run(list(map(str, argv)), input=given, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{argv}: {done.stdout}{done.stderr}")
    return done.stdout


class Host:
    def __init__(self, number: int, directory: pathlib.Path) -> None:
        self.number = number
        self.address = f"10.80.0.{number}"
        self.name = f"m{number}.{DOMAIN}"
        self.directory = directory / f"host{number}"
        self.directory.mkdir()
        self.uplink = f"port{number}"  # the device on the switch
        self.slow_link: subprocess.Popen[bytes] | None = None
        self.write("hosts", "127.0.0.1 localhost\n")
        self.write("nsswitch.conf", "hosts: files dns\n")
        self.use_nameservers(NAMESERVER)
        script = 'for file in hosts resolv.conf nsswitch.conf; do mount --bind "$0/$file" "/etc/$file"; done; echo ready; exec cat'
        self.holder = subprocess.Popen([*cluster.DIE_WITH_PARENT, "unshare", "--net", "--mount", "sh", "-ec", script, self.directory],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout is not None and self.holder.stdout.readline() == b"ready\n"
        # The words that precede a command that is to run on this host.
        self.launcher = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--"]
        run("ip", "link", "add", f"port{number}", "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid)
        run("ip", "link", "set", f"port{number}", "master", "switch", "up")
        self.ip("link set lo up", "link set eth0 up", f"addr add {self.address}/24 dev eth0", f"addr add fd80::{number}/64 dev eth0 nodad",
                f"route add default via {NAMESERVER}")

    def write(self, file: str, text: str) -> None:
        """Replaces the content of a file in the host's /etc."""
        (self.directory / file).write_text(text, encoding="utf-8")

    def use_nameservers(self, *addresses: str) -> None:
        self.write("resolv.conf", "".join(f"nameserver {address}\n" for address in addresses) + f"search {DOMAIN}\n")

    def ip(self, *commands: str) -> None:
        run(*self.launcher, "ip", "-batch", "-", given="\n".join(commands) + "\n")

    def sysctl(self, name: str, value: object) -> None:
        run(*self.launcher, "sysctl", "--write", f"{name}={value}")

    def filter_input(self, *rules: str) -> None:
        """Replaces the firewall's rules for incoming packets."""
        chain = "chain input { type filter hook input priority 0; " + "".join(f"{rule}; " for rule in rules) + "}"
        run(*self.launcher, "nft", "--file", "-", given=f"flush ruleset\ntable inet test {{\n{chain}\n}}\n")

    def slow_down(self, one_way_ms: float, *megabits_per_second: float) -> None:
        """Delays each direction of the host's link, and optionally limits its rate. Call it once."""
        near, far, bridge = (f"{name}{self.number}" for name in ("near", "far", "site"))
        script = pathlib.Path(__file__).with_name("slow_link.py")
        self.slow_link = subprocess.Popen(
            [*cluster.DIE_WITH_PARENT, sys.executable, script, near, far, *map(str, (one_way_ms, *megabits_per_second))],
            stdout=subprocess.PIPE)
        assert self.slow_link.stdout is not None and self.slow_link.stdout.readline() == b"\n"
        run("ip", "-batch", "-", given=f"link add {bridge} up type bridge\nlink set {self.uplink} master {bridge}\n"
                                       f"link set {near} master {bridge} up\nlink set {far} master switch up\n")
        self.uplink = far

    def set_environment(self, **variables: str) -> None:
        """For commands that start on this host from now on."""
        self.launcher = [*self.launcher, "env", *(f"{name}={value}" for name, value in variables.items())]

    def unplug(self) -> None:
        """The host vanishes without closing its connections."""
        run("ip", "link", "set", self.uplink, "nomaster")

    def close(self) -> None:
        run("ip", "link", "del", f"port{self.number}")
        if self.slow_link:
            self.slow_link.kill()
            self.slow_link.communicate()
            run("ip", "link", "del", f"site{self.number}")
        self.holder.kill()
        self.holder.communicate()


class Lan(contextlib.ExitStack):
    """Hosts are numbered from 1. DNS has an A and a PTR record for each."""

    def __init__(self, size: int, directory: pathlib.Path) -> None:
        super().__init__()
        self.directory = directory
        run("ip", "-batch", "-", given=f"link add switch address 02:00:00:00:00:fe type bridge\nlink set switch up\n"
                                       f"addr add {NAMESERVER}/24 dev switch\naddr add {SILENT_NAMESERVER}/24 dev switch\n")
        self.callback(run, "ip", "link", "del", "switch")
        self.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind((SILENT_NAMESERVER, 53))
        self.hosts = [self.enter_context(contextlib.closing(Host(number, directory))) for number in range(1, size + 1)]
        self.dnsmasq = cluster.Daemon("dnsmasq", [], directory)
        self.callback(self.dnsmasq.kill)
        self.serve_names({host.name: [host.address] for host in self.hosts})

    def swap_addresses(self, first: Host, second: Host) -> None:
        """Exchanges the IPv4 addresses of two hosts. DNS is not updated."""
        for host, address in ((first, second.address), (second, first.address)):
            host.ip(f"addr del {host.address}/24 dev eth0", f"addr add {address}/24 dev eth0", f"route replace default via {NAMESERVER}")
            host.address = address
        run("ip", "neigh", "flush", "dev", "switch")
        for host in self.hosts:
            host.ip("neigh flush dev eth0")

    def serve_names(self, records: dict[str, list[str]], *options: str) -> None:
        """Restarts the nameserver with these addresses for each name, and these options of dnsmasq."""
        self.dnsmasq.kill()
        self.dnsmasq.argv = [
            "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces",
            f"--listen-address={NAMESERVER}", "--local=/#/", "--dns-forward-max=10000", *options,
            *(f"--host-record={name},{address}" for name, addresses in records.items() for address in addresses)]
        self.dnsmasq.spawn()

        def answers() -> bool:
            with contextlib.suppress(OSError):
                return bool(dns_message.ask(53, dns_message.question(DOMAIN), 0.2, NAMESERVER))
            return False

        cluster.wait_for(lambda: self.dnsmasq.check_alive() and answers(), "dnsmasq to answer")
