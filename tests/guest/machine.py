"""Debian guests under qemu's software emulation, controlled over SSH.

Guest N is hostN at 10.0.0.N. Guest 1 contains the hub of that network, so it has to be running before the others start.
A guest cannot open connections to this machine or beyond, except through a port that share_port() forwards.
"""

import contextlib
import pathlib
import shlex
import subprocess
import time

from tests.guest.disk import run
from tests.lib import cluster

TIMEOUT_S = 300  # emulation is 10 to 20 times slower than the machine


class Guest:
    def __init__(self, disk: pathlib.Path, work: pathlib.Path, number: int = 1) -> None:
        self.disk, self.work, self.number = disk, work, number
        self.name, self.address = f"host{number}", f"10.0.0.{number}"
        self.ssh_host, self.port = "127.0.0.1", cluster.free_port()
        self.console = work / f"{self.name}.log"
        self.process: subprocess.Popen[bytes] | None = None

    def power_on(self) -> None:
        overlay = self.work / f"{self.name}.qcow2"
        if not overlay.exists():
            run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", self.disk / "root.img", overlay)
        networks = [f"user,id=control,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:{self.port}-:22", "hubport,id=lan,hubid=0"]
        for link in (2, 3) if self.number == 1 else (self.number,):
            networks += [f"stream,id=link{link},server={'on' if self.number == 1 else 'off'},addr.type=unix,addr.path=link{link}",
                         f"hubport,id=port{link},hubid=0,netdev=link{link}"]
        with open(self.console, "ab") as console:
            self.process = subprocess.Popen([
                *cluster.DIE_WITH_PARENT, "qemu-system-x86_64", "-accel", "tcg", "-smp", "1", "-m", "1536", "-nodefaults",
                "-display", "none", "-serial", "stdio", "-kernel", self.disk / "vmlinuz", "-initrd", self.disk / "initrd.img",
                "-append", ("root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off no_timer_check cryptomgr.notests "
                           f"norandmaps systemd.hostname={self.name}"),  # fixed addresses let qemu reuse translated code
                # This machine's page cache stands for the medium, because it survives qemu.
                "-drive", f"file={overlay},if=virtio,cache=unsafe", "-device", "virtio-rng-pci",
                *(word for network in networks for word in ("-netdev", network)),
                "-device", "virtio-net-pci,netdev=control,romfile=",
                "-device", f"virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:00:00:0{self.number}",
            ], cwd=self.work, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def provision(self, *patterns: str) -> None:
        """Waits for the first boot, and copies what matches in WORK/files to root's home directory."""
        self.wait_for("systemctl is-system-running --wait")
        # The guest needs none of the generators, which double the time of each daemon-reload.
        self.run("rm /lib/systemd/system-generators/*")
        files = self.work / "files"
        paths = [str(path.relative_to(files)) for pattern in patterns for path in files.glob(pattern)]
        self.run("tar -x", subprocess.check_output(["tar", "-c", *paths], cwd=files))

    def cut_power(self) -> None:
        """Loses everything that the guest's kernel has not yet written to the disk."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.disconnect()

    def discard(self) -> None:
        """The next guest with this number gets a fresh disk."""
        self.cut_power()
        (self.work / f"{self.name}.qcow2").unlink(missing_ok=True)

    def print_log(self) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            print(f"==== {self.name}", self.attempt("systemctl --failed; journalctl -n 60")[1], sep="\n", flush=True)

    def reboot(self, command: str = "systemctl reboot") -> None:
        boot = self.run("cat /proc/sys/kernel/random/boot_id")
        self.attempt(command)
        self.disconnect()
        self.wait_for(f"! grep {boot} /proc/sys/kernel/random/boot_id")

    def ssh(self, *arguments: str) -> list[str]:
        options = ("BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "StrictHostKeyChecking=accept-new", "LogLevel=ERROR",
                   f"UserKnownHostsFile={self.work}/known_hosts", "ConnectTimeout=10", "ServerAliveInterval=10",
                   "ControlMaster=auto", f"ControlPath={self.work}/{self.name}.ssh", "ControlPersist=yes")
        return ["ssh", "-F", "none", "-i", str(self.disk / "key"), "-p", str(self.port), *(f"-o{option}" for option in options),
                f"root@{self.ssh_host}", *arguments]

    def shell(self, script: str) -> list[str]:
        return self.ssh(script)

    def disconnect(self) -> None:
        subprocess.run(self.ssh("-O", "exit"), capture_output=True, check=False)

    def attempt(self, script: str, data: bytes = b"") -> tuple[int, str]:
        """Runs a Bash script as root until its first failure, without a terminal. Returns the exit status and all output."""
        done = subprocess.run(self.shell(f"set -e; export DEBIAN_FRONTEND=noninteractive\n{script}"), input=data, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=TIMEOUT_S, check=False)
        return done.returncode, done.stdout.decode(errors="replace").strip()

    def run(self, script: str, data: bytes = b"") -> str:
        status, output = self.attempt(script, data)
        assert status == 0, f"{self.name}: exit status {status} from\n{script}\n{cluster.tail(output, 40)}"
        return output

    def expect(self, script: str, wanted: str) -> None:
        output = self.run(script)
        assert output == wanted, f"{self.name}: {script}\nprinted {output!r} instead of {wanted!r}"

    def expect_failure(self, script: str, message: str) -> None:
        status, output = self.attempt(script)
        assert status != 0 and message in output, f"{self.name}: {script}\nshould fail with {message!r}; status {status}:\n{output}"

    def wait_for(self, script: str) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while (result := self.attempt(script))[0] != 0:
            assert not self.process or self.process.poll() is None, f"{self.name} is off:\n{self.console.read_text(errors='replace')}"
            assert time.monotonic() < deadline, f"{self.name}: timed out waiting for\n{script}\n{result[1]}"
            time.sleep(1)

    def write(self, path: str, contents: str | bytes) -> None:
        self.run(f"mkdir -p {shlex.quote(str(pathlib.PurePath(path).parent))}; cat >{shlex.quote(path)}",
                 contents.encode() if isinstance(contents, str) else contents)

    def reach(self, port: int) -> int:
        """Returns a local port that leads to a loopback port of the guest, until its next boot."""
        local: int = cluster.free_port()
        run(*self.ssh("-O", "forward", "-L", f"127.0.0.1:{local}:127.0.0.1:{port}"))
        return local

    def share_port(self, port: int) -> None:
        """Makes a local loopback port available on the guest's loopback address, until its next boot."""
        run(*self.ssh("-O", "forward", "-R", f"127.0.0.1:{port}:127.0.0.1:{port}"))

    def unit(self, name: str, field: str) -> str:
        return self.run(f"systemctl show --value --property={field} {name}")

    def edit_unit(self, name: str, *service_lines: str) -> None:
        """Has the effect of `systemctl edit`."""
        self.write(f"/etc/systemd/system/{name}.service.d/override.conf", "\n".join(["[Service]", *service_lines, ""]))
        self.run("systemctl daemon-reload")
