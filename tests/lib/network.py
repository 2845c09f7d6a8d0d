"""A network of the test's own: each member and each proxy is a node in a network namespace, with a link between each two
of them, and another from each to the test, where the clients are.

    node i  10.78.0.i  --- p<j> === h<i><j> -[ bridge b<i><j> ]- h<j><i> === p<i> ---  10.78.0.j  node j
    node i  10.77.i.1  --- c === c<i>  10.77.i.254  the test

What is dropped is dropped at the bridge, out of sight of both ends, as a switch would. Nothing here has a name outside the
test's namespace, and all of it goes when the test ends, however it ends.
"""

import json
import os
import subprocess
import sys
import urllib.request

from tests.lib import cluster

INSIDE = "GATEHOUSE_TEST_NAMESPACE"
CLIENT_PORT = 2379


def enter():
    """Runs this program again in a network namespace of its own, and returns there; where that is not allowed, raises
    cluster.NotHere. As root, or as a user who may become root in a namespace of users."""
    if os.environ.get(INSIDE):
        _run("ip", "link", "set", "lo", "up")
        return
    unshare = ["unshare", "--net"] if os.geteuid() == 0 else ["unshare", "--user", "--map-root-user", "--net"]
    probe = ("ip link set lo up && ip link add probe0 type veth peer name probe1 && ip link add probe2 type bridge && "
             "tc qdisc add dev probe0 root pfifo limit 0")
    try:
        done = subprocess.run([*unshare, "sh", "-c", probe], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              stdin=subprocess.DEVNULL, check=False)
    except FileNotFoundError as missing:
        raise cluster.NotHere(f"no {missing.filename} here") from missing
    if done.returncode:
        raise cluster.NotHere("no network namespaces can be made here: " + " ".join(done.stdout.split()))
    os.environ[INSIDE] = "1"
    os.execvp(unshare[0], [*unshare, sys.executable, *sys.argv])


def _run(*argv, given=None):
    done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, input=given, check=False)
    if done.returncode:
        raise RuntimeError(f"{' '.join(argv)}: {done.stdout}")


class Network:
    """Nodes for members, from 1 on, and then for proxies. A context manager."""

    def __init__(self, members, proxies=0):
        self.members = range(1, members + 1)
        self.proxies = range(members + 1, members + proxies + 1)
        self.nodes = [*self.members, *self.proxies]
        self.holders = {}

    def __enter__(self):
        for i in self.nodes:
            self.holders[i] = subprocess.Popen([*cluster.DIE_WITH_PARENT, "unshare", "--net", "sh", "-c", "echo; exec cat"],
                                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            self.holders[i].stdout.readline()  # it is in its namespace
        here, inside = [], {i: [f"addr add 10.78.0.{i}/32 dev lo", "link set lo up"] for i in self.nodes}
        for i in self.nodes:
            pid = self.holders[i].pid
            here += [f"link add c{i} type veth peer name c netns {pid}", f"addr add 10.77.{i}.254/24 dev c{i}",
                     f"link set c{i} up"]
            inside[i] += [f"addr add 10.77.{i}.1/24 dev c", "link set c up"]
            for j in self.nodes:
                if i < j:
                    here += [f"link add b{i}{j} type bridge", f"link set b{i}{j} up"]
                if i != j:
                    here.append(f"link add h{i}{j} type veth peer name p{j} netns {pid}")
                    inside[i] += [f"link set p{j} up", f"route add 10.78.0.{j}/32 dev p{j} src 10.78.0.{i}"]
        here += [f"link set h{i}{j} master b{min(i, j)}{max(i, j)} up" for i in self.nodes
                 for j in self.others(i)]
        _run("ip", "-batch", "-", given="\n".join(here) + "\n")
        for i in self.nodes:
            _run(*self.at(i), "ip", "-batch", "-", given="\n".join(inside[i]) + "\n")
        return self

    def __exit__(self, *unused):
        for holder in self.holders.values():
            holder.kill()
            holder.wait()
        # A socket that a node left with bytes nobody has acknowledged keeps its namespace for up to minutes, and the
        # other ends of the pairs with it: they are not waited for but deleted. One that went first is no error.
        names = [f"b{i}{j}" for i in self.nodes for j in self.nodes if i < j]
        names += [f"c{i}" for i in self.nodes] + [f"h{i}{j}" for i in self.nodes for j in self.others(i)]
        subprocess.run(["ip", "-force", "-batch", "-"], input="".join(f"link del {name}\n" for name in names), text=True,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        for name in names:
            cluster.wait_for(lambda name=name: not os.path.exists(f"/proc/sys/net/ipv4/conf/{name}"), f"{name} to go")

    def at(self, i):
        """What to put before a command line so that it runs at node i."""
        return ["nsenter", f"--net=/proc/{self.holders[i].pid}/ns/net"]

    def client_address(self, i):
        return f"10.77.{i}.1"

    def peer_address(self, i):
        return f"10.78.0.{i}"

    def others(self, i):
        return [j for j in self.nodes if j != i]

    def drop(self, i, j):
        """From now on nothing that i sends reaches j; what j sends still reaches i."""
        _run("tc", "qdisc", "replace", "dev", f"h{j}{i}", "root", "pfifo", "limit", "0")

    def unplug(self, i, j):
        """The link of i towards j goes down, which i is told and j is not."""
        _run("ip", "link", "set", f"h{i}{j}", "down")

    def slow(self, i, j, kbit):
        """What i sends to j passes at this rate, and waits up to a quarter of a second."""
        _run("tc", "qdisc", "replace", "dev", f"h{j}{i}", "root", "tbf", "rate", f"{kbit}kbit", "burst", "16kb", "latency",
             "250ms")

    def heal(self):
        """All links are as they were made."""
        for i in self.nodes:
            for j in self.others(i):
                _run("ip", "link", "set", f"h{i}{j}", "up")
                _run("tc", "qdisc", "replace", "dev", f"h{i}{j}", "root", "pfifo", "limit", "1000")


class Node(cluster.Daemon):
    """What runs at node i and answers clients."""

    METRICS_PATH = "/metrics"

    def __init__(self, name, net, i, argv, directory):
        self.number = i
        self.headers = {}
        super().__init__(name, [*net.at(i), *argv], directory)

    def get(self, path, body=None, timeout_s=1.0, decode=json.loads):
        """The decoded body of an answer, None when there is none in time."""
        request = urllib.request.Request(f"http://{self.endpoint}{path}", data=body, headers=self.headers)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=timeout_s) as answer:
                return decode(answer.read())
        except (OSError, ValueError):
            return None

    def metrics(self) -> dict[str, float]:
        """The value of each series; empty if the node does not answer."""
        text = self.get(self.METRICS_PATH, timeout_s=10, decode=bytes.decode) or ""
        samples = (line.rpartition(" ") for line in text.splitlines() if line and not line.startswith("#"))
        return {series: float(value) for series, _, value in samples}

    def healthy(self):
        self.check_alive()
        return (self.get("/health") or {}).get("health") == "true"


class Member(Node):
    """Member i of a network, of any kind."""

    def __init__(self, binary, net, i, directory, flags=()):
        self.endpoint = f"{net.client_address(i)}:{CLIENT_PORT}"
        self.data_dir = directory / f"m{i}.etcd"
        peers = {j: f"http://{net.peer_address(j)}:2380" for j in net.members}
        super().__init__(f"m{i}", net, i, [
            binary, "--name", f"m{i}", "--data-dir", self.data_dir,
            "--listen-client-urls", f"http://{self.endpoint},http://{net.peer_address(i)}:{CLIENT_PORT}",
            "--advertise-client-urls", f"http://{self.endpoint}",
            "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
            "--initial-cluster", ",".join(f"m{j}={url}" for j, url in peers.items()), "--initial-cluster-state", "new",
            "--initial-cluster-token", "gatehouse-test", "--logger", "zap", "--log-outputs", "stderr", *flags], directory)

    def leads(self):
        status = self.get("/v3/maintenance/status", b"{}", 0.3)
        return status is not None and status.get("leader") == status["header"]["member_id"]


class Proxy(Node):
    """A proxy at node i, which reaches the members by the links that can be cut."""

    METRICS_PATH = "/proxy/metrics"

    def __init__(self, binary, net, i, directory, flags=()):
        self.endpoint = f"{net.client_address(i)}:{CLIENT_PORT}"
        members = ",".join(f"{net.peer_address(j)}:{CLIENT_PORT}" for j in net.members)
        super().__init__(f"p{i}", net, i, [binary, "grpc-proxy", "start", f"--endpoints={members}",
                                           f"--listen-addr={self.endpoint}", "--advertise-client-url=", *flags], directory)
