"""Runs programs as a container runtime would: as process 1, in their own root, in a network that only the test has.

When run as a program, this file is the part that enters the root.
"""

import contextlib
import ctypes
import dataclasses
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from tests.lib import cluster
from tests.packages import chroot
from tests.packages.chroot import run

GATEWAY = "10.79.0.1"  # the test itself and its DNS server
DOMAIN = "default.svc.cluster.local"
PR_SET_PDEATHSIG, PR_SET_NO_NEW_PRIVS = 1, 38


@dataclasses.dataclass
class Container:
    root: pathlib.Path
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    mounts: dict[str, pathlib.Path] = dataclasses.field(default_factory=dict)  # by the path inside
    user: int = 0
    directory: str = "/"
    network: str = ""  # from Case.add_host; by default the test's own
    read_only: bool = False
    system_mounts: bool = True  # /proc, /dev/null and /dev/stdout

    def argv(self, *command) -> list[str]:
        network = ["nsenter", f"--net=/run/netns/{self.network}"] if self.network else []
        return [*network, "unshare", "--mount", "--pid", "--kill-child", sys.executable, "-B", __file__,
                json.dumps(dataclasses.asdict(self), default=str), *map(str, command)]

    def run(self, *command) -> str:
        return run(*self.argv(*command), timeout=120)

    def attempt(self, *command) -> str:
        """The output, or an empty string if the command fails."""
        with contextlib.suppress(AssertionError):
            return self.run(*command)
        return ""

    def enter(self, command: list[str]) -> None:
        root = pathlib.Path(self.root)
        run("mount", "--bind", root, root)
        mounts = dict(self.mounts)
        if self.system_mounts:
            run("mount", "--mkdir", "-t", "proc", "proc", root / "proc")
            mounts["/dev/null"] = pathlib.Path("/dev/null")
        for inside, source in mounts.items():
            target = root / inside.lstrip("/")
            (target if os.path.isdir(source) else target.parent).mkdir(parents=True, exist_ok=True)
            target.touch()
            run("mount", "--bind", source, target)
        if self.system_mounts:
            with contextlib.suppress(FileExistsError):
                (root / "dev/stdout").symlink_to("/proc/self/fd/1")
        if self.read_only:
            run("mount", "-o", "remount,bind,ro", root)
        os.chroot(root)
        os.chdir(self.directory)
        os.setgroups([])
        os.setgid(self.user)
        os.setuid(self.user)
        prctl = ctypes.CDLL(None).prctl
        prctl(PR_SET_PDEATHSIG, signal.SIGKILL)  # changing the user has cleared it
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        os.execvpe(command[0], command, self.environment)


def pid_of(daemon: cluster.Daemon) -> int:
    """The process that unshare or nsenter has started."""
    return int(run("ps", "-o", "pid=", "--ppid", daemon.process.pid))


def stop(daemon: cluster.Daemon, number: int = signal.SIGTERM) -> int:
    """Signals the container's process 1 and returns its exit code."""
    os.kill(pid_of(daemon), number)
    return daemon.process.wait(cluster.STOP_TIMEOUT_S)


def require(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise cluster.NotHere(f"{program} is not installed")


def pack(output: pathlib.Path) -> pathlib.Path:
    """Makes the archive from the build under test."""
    programs = pathlib.Path(os.environ["GATEHOUSE_MEMBER"]).parent
    return pathlib.Path(run(cluster.ROOT / "packaging/archive", "--programs", programs, "--output", output).splitlines()[-1])


def make_image(archive: pathlib.Path) -> pathlib.Path:
    """Returns the directory of its OCI layout."""
    layout = archive.with_name("layout")
    layout.mkdir()
    run("tar", "-xf", run(cluster.ROOT / "packaging/image", archive).strip(), "-C", layout)
    return layout


def from_image(layout: pathlib.Path, tag: str) -> Container:
    """umoci verifies the digests, applies the layers and converts the configuration."""
    require("umoci")
    bundle = layout.with_name(f"bundle-{tag}")
    if not bundle.exists():
        run("umoci", "unpack", "--image", f"{layout}:{tag}", bundle)
    process = json.loads((bundle / "config.json").read_text())["process"]
    return Container(bundle / "rootfs", dict(entry.split("=", 1) for entry in process["env"]), user=process["user"]["uid"],
                     directory=process["cwd"])


class Case(unittest.TestCase):
    """Each test has a new network with no route to the outside, a DNS server and a directory."""

    archive: pathlib.Path
    version: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.archive = pack(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="gatehouse-dist-"))))
        cls.version = cls.archive.name.split("-")[1]

    def setUp(self) -> None:
        chroot.own_network()
        run("mount", "-t", "tmpfs", "tmpfs", "/run")  # for the names of network namespaces
        for command in ("link add bridge0 address 02:00:00:00:00:01 up type bridge", f"address add {GATEWAY}/24 dev bridge0",
                        "route add default via 10.79.0.254"):  # kubeadm requires a default route; nobody has that address
            run("ip", *command.split())
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gatehouse-containers-")))
        self.hosts = 1
        self.records: dict[str, str] = {}
        self.resolv_conf = self.work / "resolv.conf"
        self.resolv_conf.write_text(f"nameserver {GATEWAY}\nsearch {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n")
        (self.work / "records").touch()
        self.dns = self.start("dns", [
            "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
            f"--addn-hosts={self.work}/records", f"--srv-host=_etcd-client-ssl._tcp.{DOMAIN},m0.{DOMAIN},2379"])
        self.wait(self.dns, lambda: "/records" in self.dns.log())

    def start(self, name: str, argv: list) -> cluster.Daemon:
        daemon = cluster.Daemon(name, argv, self.work)
        daemon.spawn()
        self.addCleanup(lambda: print(f"==== {name}\n{cluster.tail(daemon.log(), 8)}"))  # shown if the test fails
        self.addCleanup(daemon.kill)
        return daemon

    def wait(self, daemon: cluster.Daemon, condition):
        return cluster.wait_for(lambda: daemon.check_alive() and condition(), daemon.name, 120)

    def add_host(self) -> str:
        """Returns a new address, which is also the name of its network namespace."""
        self.hosts += 1
        address, link = f"10.79.0.{self.hosts}", f"host{self.hosts}"
        for command in (f"netns add {address}", f"link add {link} up master bridge0 type veth peer eth0 netns {address}",
                        f"-n {address} address add {address}/24 dev eth0", f"-n {address} link set eth0 up",
                        f"-n {address} link set lo up"):
            run("ip", *command.split())
        return address

    def publish(self, address: str, *names: str) -> None:
        """Sets DNS records under DOMAIN, replacing those that were set with the same first name."""
        self.records[names[0]] = " ".join([address, *(f"{name}.{DOMAIN}" for name in names)])
        loads = self.dns.log().count("/records")
        (self.work / "records").write_text("\n".join(self.records.values()) + "\n")
        self.dns.process.send_signal(signal.SIGHUP)
        self.wait(self.dns, lambda: self.dns.log().count("/records") > loads)


def tool_directory() -> pathlib.Path:
    """Where kubeadm, kube-apiserver, kubectl and helm are. Call it before the test leaves the machine's network."""
    done = subprocess.run([cluster.ROOT / "tests/packages/fetch_kubernetes"], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise (cluster.NotHere if done.returncode == cluster.SKIPPED else RuntimeError)(done.stderr.strip())
    return pathlib.Path(done.stdout.strip())


def main() -> None:
    os.umask(0o022)
    try:
        require("dnsmasq")
        chroot.own_mounts()
    except cluster.NotHere as why:
        print(f"skipped: {why}")
        sys.exit(cluster.SKIPPED)
    unittest.main(verbosity=2, buffer=True)


if __name__ == "__main__":
    Container(**json.loads(sys.argv[1])).enter(sys.argv[2:])
