#!/usr/bin/env python3
"""Three hosts in network namespaces, each with a proxy, a web server and a database, and a cluster of three beside them.

    examples/service-discovery/three_hosts.py [--bin DIRECTORY] [--outage SECONDS]

On host1 nginx balances over the web servers by a template, and a client asks once a second: nginx for a page, and dig for a
database, to which it then connects. Meanwhile a host is drained, a host dies, and the cluster is away. Prints for how long the
client had failures, and ends with 1 if that is longer than docs/services.md says. As root; nothing leaves the namespaces.
"""

import argparse
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))

from tests.lib import cluster, network

NGINX = cluster.ROOT / "build/nginx/usr/sbin/nginx"
PORTS = {"web": 8080, "db": 5432}
DEAD_HOST_S = 17  # --services-ttl, and the members' time to end the lease
SERVICES = """
services:
  - {name: web, instance: HOST, port: 8080, check: {http: /}}
  - {name: db, instance: HOST, port: 5432}
"""
TEMPLATES = f"""
templates:
  - source: {HERE}/nginx.conf.mustache
    destination: DIRECTORY/nginx.conf
    services: [web]
    check: [{NGINX}, -e, stderr, -p, DIRECTORY, -c, "{{}}", -t]
    reload: [{NGINX}, -e, stderr, -p, DIRECTORY, -c, "{{}}", -s, reload]
"""
# Stands for both the web server and the database: answers with the name of its host.
SERVER = """
import http.server, socketserver, sys
socketserver.TCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", int(sys.argv[1])), http.server.SimpleHTTPRequestHandler).serve_forever()
"""


class Host:
    def __init__(self, name: str, net: network.Network, node: int, programs: pathlib.Path, work: pathlib.Path) -> None:
        self.name, self.node, self.address = name, node, net.peer_address(node)
        self.directory, self._at, self._ctl = work / name, net.at(node), programs / "gatehousectl"
        (self.directory / "services.d").mkdir(parents=True)
        (self.directory / "index.html").write_text(name)
        self.declare("services.yaml", SERVICES)
        self.daemons: dict[str, cluster.Daemon] = {}
        for service, port in PORTS.items():
            self.start(service, sys.executable, "-c", SERVER, port)
        members = ",".join(f"{net.peer_address(i)}:{network.CLIENT_PORT}" for i in net.members)
        self.start("proxy", programs / "gatehouse-proxy", f"--endpoints={members}", "--listen-addr=0.0.0.0:23790",
                   "--services-dir=services.d", "--dns-addr=127.0.0.1:53", "--dns-zones=cluster.local")

    def declare(self, file: str, text: str) -> None:
        path = self.directory / "services.d" / file
        path.write_text(text.replace("HOST", self.name).replace("DIRECTORY", str(self.directory)))
        path.chmod(0o644)

    def start(self, name: str, *argv: object) -> None:
        self.daemons[name] = cluster.Daemon(name, [*self._at, *argv], self.directory)
        self.daemons[name].spawn()

    def kill(self) -> None:
        for daemon in self.daemons.values():
            daemon.kill()

    def run(self, *argv: str | pathlib.Path) -> str:
        """The output of a command on this host; "" if it fails."""
        done = subprocess.run([*self._at, *argv], capture_output=True, text=True, check=False)
        return done.stdout if done.returncode == 0 else ""

    def service(self, *words: str) -> str:
        return self.run(self._ctl, "service", *words)

    def get(self, address: str) -> str:
        return self.run("curl", "-sf", "--noproxy", "*", "--connect-timeout", "0.9", "-m", "5", f"http://{address}/")

    def databases(self) -> list[str]:
        return self.run("dig", "@127.0.0.1", "+short", "db.cluster.local").split()

    def knows(self, *hosts: Host) -> bool:
        """Whether DNS and nginx's file have these hosts and no others."""
        file = self.directory / "nginx.conf"
        listed = {line.split()[-1] for line in file.read_text().splitlines() if "weight=" in line} if file.exists() else set()
        return listed == {host.name for host in hosts} and set(self.databases()) == {host.address for host in hosts}


def scene(client: Host, title: str, allowed_s: float, events: Callable[[], None]) -> bool:
    """Prints a line of the table. Whether the client's failures stayed within the allowed time."""
    failed: dict[str, list[float]] = {"web": [], "db": []}
    began, over = time.monotonic(), threading.Event()

    def ask_db() -> str:
        found = client.databases()
        return client.get(f"{found[0]}:{PORTS['db']}") if found else ""

    def each_second(service: str, ask: Callable[[], str]) -> None:
        while not over.wait(1 - (time.monotonic() - began) % 1):
            asked = time.monotonic() - began
            if not ask():
                failed[service].append(asked)

    threads = [threading.Thread(target=each_second, args=each)
               for each in (("web", lambda: client.get("127.0.0.1:8000")), ("db", ask_db))]
    for thread in threads:
        thread.start()
    try:
        events()
        took = time.monotonic() - began
        time.sleep(3)
    finally:
        over.set()
        for thread in threads:
            thread.join()
    last = max([0, *failed["web"], *failed["db"]])
    print(f"{title:28}{took:8.0f}{len(failed['web']):12}{len(failed['db']):11}{last:17.0f}{allowed_s:12}", flush=True)
    return last <= allowed_s


def play(net: network.Network, members: list[network.Member], hosts: list[Host], outage_s: float) -> bool:
    one, two, three = hosts

    def deploy() -> None:
        for service in PORTS:
            two.service("drain", service)
        cluster.wait_for(lambda: one.knows(one, three), "host2 to be out")
        time.sleep(2)  # for requests under way
        for service in PORTS:
            two.daemons[service].kill()
        time.sleep(3)
        for service, port in PORTS.items():
            two.daemons[service].spawn()
            cluster.wait_for(lambda port=port: two.get(f"127.0.0.1:{port}"), "the new version")
            two.service("resume", service)
        cluster.wait_for(lambda: one.knows(*hosts), "host2 to be back")

    def restart() -> None:
        two.daemons["proxy"].stop()
        two.daemons["proxy"].spawn()
        stay(3, *hosts)

    def die() -> None:
        for other in net.others(three.node):
            net.drop(three.node, other)
        three.kill()
        cluster.wait_for(lambda: one.knows(one, two), "host3 to be out")

    def outage() -> None:
        for member in members:
            member.kill()
        stay(outage_s, one, two)
        for member in members:
            member.spawn()
        stay(DEAD_HOST_S + 3, one, two)  # until a lease that nobody has kept would be over

    def stay(seconds: float, *known: Host) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            if not one.knows(*known):
                raise RuntimeError("host1 has lost a service that was healthy")
            time.sleep(0.5)

    print(two.service("list", "-w", "table"))
    if one.service("drain", "web", "--instance=host2", f"--proxy={two.address}:23790") or "drained" in two.service("list"):
        raise RuntimeError("host1 could drain a service of host2")
    print(f"{'':28}{'took, s':>8}{'web failed':>12}{'db failed':>11}{'last failure, s':>17}{'allowed, s':>12}")
    return all([scene(one, "host2 drained and deployed", 0, deploy), scene(one, "its proxy restarted", 0, restart),
                scene(one, "host3 dies", DEAD_HOST_S, die), scene(one, f"cluster away for {outage_s:.0f} s", 0, outage)])


def prepare(programs: pathlib.Path) -> None:
    if os.geteuid() != 0:
        raise cluster.NotHere("only root can declare a template")
    for program in ("dig", "curl", *(programs / name for name in ("gatehouse-member", "gatehouse-proxy", "gatehousectl"))):
        if not shutil.which(str(program)):
            raise cluster.NotHere(f"{program} is not there; see README.md beside this program")
    unpack = ["bash", "-c", 'source tests/lib/dependencies.sh && unpack_package nginx "$root/build/nginx"']
    if subprocess.run(unpack, cwd=cluster.ROOT, check=False).returncode != 0:
        raise cluster.NotHere("Debian's nginx cannot be fetched")
    network.enter()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin", help="where the programs are")
    parser.add_argument("--outage", type=float, default=60, help="for how many seconds the cluster is away")
    options = parser.parse_args()
    programs = options.bin.resolve()
    prepare(programs)
    with tempfile.TemporaryDirectory() as directory, network.Network(3, 3) as net, contextlib.ExitStack() as ending:
        work = pathlib.Path(directory)
        members = [network.Member(programs / "gatehouse-member", net, i, work) for i in net.members]
        for member in members:
            member.spawn()
            ending.callback(member.kill)
        hosts = [Host(f"host{i}", net, node, programs, work) for i, node in enumerate(net.proxies, 1)]
        for host in hosts:
            ending.callback(host.kill)
        one = hosts[0]
        one.declare("nginx.yaml", TEMPLATES)
        good = False
        try:
            cluster.wait_for(lambda: one.knows(*hosts), "all services")
            one.start("nginx", NGINX, "-e", "stderr", "-p", one.directory, "-c", "nginx.conf")
            ending.callback(one.daemons["nginx"].stop)  # with its workers
            cluster.wait_for(lambda: one.get("127.0.0.1:8000"), "nginx")
            good = play(net, members, hosts, options.outage)
        finally:
            for host in () if good else hosts:
                print(f"==== proxy of {host.name}\n{cluster.tail(host.daemons['proxy'].log())}", file=sys.stderr)
        return 0 if good else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(missing, file=sys.stderr)
        sys.exit(cluster.SKIPPED)
