"""The hosts of run.py: Debian containers with their own systemd, on a bridge that has no outside connection."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
from collections.abc import Iterator

from tests.guest import artifacts, disk
from tests.guest.machine import Guest
from tests.lib import cluster
from tests.packages import chroot
from tests.packages.chroot import run

GATEWAY = "10.0.0.254"  # this process's address on the bridge
REBOOT_STATUS = 133  # of systemd-nspawn


class Image(Guest):
    """A layer of files over Debian or another image. Commands run in a chroot, without systemd."""

    def __init__(self, debian: pathlib.Path, work: pathlib.Path, number: int, base: Image | None = None) -> None:
        super().__init__(debian, work, number)
        self.root, self.layer, scratch = (work / self.name / part for part in ("root", "layer", "scratch"))
        run("install", "-d", self.root, self.layer, scratch)
        lower = f"{base.layer}:{debian}/root" if base else f"{debian}/root"
        run("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={lower},upperdir={self.layer},workdir={scratch}", self.root)
        if not base:
            run("cp", *work.glob("files/*.deb"), self.root / "root")

    def shell(self, script: str) -> list[str]:
        return ["env", "-i", f"PATH={chroot.ENVIRONMENT['PATH']}", "unshare", "--mount-proc", "--pid", "--fork", f"--root={self.root}",
                "--wd=/root", "bash", "-c", script]


class Host(Image):
    """An image that runs at 10.0.0.NUMBER. Commands run over SSH."""

    def shell(self, script: str) -> list[str]:
        return self.ssh(script)

    def control_groups(self) -> list[pathlib.Path]:
        return [parent / f"{self.work.name}-{self.name}" for parent in own_control_groups()]

    @contextlib.contextmanager
    def hanging(self) -> Iterator[None]:
        """Stops all of its processes. Its sockets still accept connections."""
        processes = [int(pid) for listing in self.control_groups()[0].rglob("cgroup.procs") for pid in listing.read_text().split()]

        def send(number: signal.Signals) -> None:
            for pid in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)

        send(signal.SIGSTOP)
        try:
            yield
        finally:
            send(signal.SIGCONT)

    @contextlib.contextmanager
    def running(self, host_name: str) -> Iterator[None]:
        self.ssh_host, self.port = self.address, 22
        (self.root / "etc/systemd/network/10-lan.network").write_text(
            f"[Match]\nName=host0\n[Network]\nAddress={self.address}/24\nLinkLocalAddressing=no\n")
        (self.root / "etc/hostname").write_text(host_name)
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost {host_name}\n")
        groups = self.control_groups()
        run("mkdir", *groups)
        # With a PID namespace around systemd-nspawn, killing one process ends the whole host.
        machine = cluster.Daemon(self.name, ["unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-c", f"""
            mount -t tmpfs run /run
            while :; do
              sh -ec 'for group; do echo 0 >"$group/cgroup.procs"; done
                exec systemd-nspawn --boot --directory={self.root} --machine={self.name} --network-bridge=lan --register=no --keep-unit \\
                  --resolv-conf=off --link-journal=no' sh "$@"
              [ $? = {REBOOT_STATUS} ] || exit
            done""", "sh", *groups], self.work)
        machine.spawn()
        self.process = machine.process
        try:
            yield
        except Exception:
            if machine.alive():
                self.print_log()
            raise
        finally:
            self.cut_power()
            cluster.wait_for(lambda: cluster.command("find", *filter(os.path.exists, groups), "-type", "d", "-delete")[0] == 0,
                             f"the processes of {self.name} to exit")


def own_control_groups() -> list[pathlib.Path]:
    """This process's directories in the hierarchies in which systemd tracks processes."""
    top = pathlib.Path("/sys/fs/cgroup")
    mounts = {"": top} if (top / "cgroup.procs").exists() else {"": top / "unified", "name=systemd": top / "systemd"}
    lines = (line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    return [mounts[name] / path[1:] for _, name, path in lines if name in mounts and mounts[name].exists()]


@contextlib.contextmanager
def prepared(programs: pathlib.Path) -> Iterator[tuple[pathlib.Path, pathlib.Path]]:
    """Builds Debian and the packages, and moves this process to the private network. Yields the first two arguments of Image."""
    groups = own_control_groups()
    if os.geteuid() != 0 or not groups or not all(os.access(group, os.W_OK) for group in groups):
        raise cluster.NotHere("the containers need root and writable control groups")
    if not (programs / "gatehouse-proxy").exists():
        raise cluster.NotHere(f"{programs} has no gatehouse-proxy; build the programs or pass --bin")
    os.umask(0o022)
    subprocess.run(["bash", "-ec", """source tests/lib/dependencies.sh
        chroot_packages+=(systemd-container openssh-client e2fsprogs iproute2)
        install_dependencies chroot"""], cwd=cluster.ROOT, check=True)
    chroot.own_mounts()
    with tempfile.TemporaryDirectory(prefix="gatehouse-") as name:
        work = pathlib.Path(name)
        run("mount", "-t", "tmpfs", "-o", "mode=700", "hosts", work)
        try:
            artifacts.assemble(cluster.ROOT, programs.resolve(), work / "files")
            debian = disk.prepare(artifacts.dependencies(work / "files"))
            chroot.own_network()
            run("ip", "link", "add", "lan", "address", "02:00:00:00:00:01", "up", "type", "bridge")
            run("ip", "address", "add", f"{GATEWAY}/24", "dev", "lan")
            yield debian, work
        finally:
            run("umount", "--lazy", work)
