#!/usr/bin/env tests/python
"""Runs the README's commands on a minimal Debian from debootstrap, with the files that Git tracks in this work tree.
The compiler, CMake and Python come from cmake/install-toolchain.

Only downloaded packages and a compiler cache are reused between runs. After a failure, the system is kept for --repeat."""

import argparse
import filecmp
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import time

from tests.lib import cluster
from tests.packages import chroot
from tests.packages.chroot import run

QUICKSTART = "examples/quickstart --once"
ANSWERED = ("/v3/kv/range", "/v3/watch", "gatehousectl", "Cached reads", "A shared watch", "Metrics", "Service discovery",
            "kill -9 of the leader", "restarted and caught up")
USER, USER_ID = "tester", 23790
# The system shares the host's network to reach Debian's archive, so its tests avoid the ports of the host's tests.
PORTS = "4000-12000"
TOOLCHAIN = chroot.BASES / "toolchain"  # has the same path inside the system
# Runs in new mount and PID namespaces. It uses pivot_root because the kernel refuses user namespaces after chroot, and
# some tests need them. The shell remains as process 1 to reap orphans.
ENTER = """
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t devpts -o ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
mount --bind "$2" var/cache/ccache
mount --bind --mkdir "$3" ".$3"
shift 3
pivot_root . mnt
umount --lazy /mnt
ulimit -S -n 1024
"$@" || exit
"""


class System:
    """A Debian system with a copy of the sources in its user's home directory."""

    def __init__(self, release: str, user: str) -> None:
        self.release, self.user = release, user
        self.root = chroot.BASES / f"{release}.quickstart"
        self.tree = self.root / ("root" if user == "root" else f"home/{user}") / "gatehouse"
        self.saved_packages = chroot.BASES / f"{release}.fetched"
        self.apt_cache = self.root / "var/cache/apt/archives"

    def create(self) -> None:
        self.remove()
        fetch_toolchain()
        debian = chroot.fresh(self.release, self.root)
        (self.root / "etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n", encoding="utf-8")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {os.uname().nodename}\n", encoding="utf-8")
        (self.root / "var/cache/ccache").mkdir()
        link_packages(self.saved_packages, self.apt_cache)
        if self.user != "root":
            debian.run("apt-get", "-qq", "update")
            debian.run("apt-get", "-qq", "install", "-y", "--no-install-recommends", "sudo")
            debian.run("useradd", "--create-home", "--shell=/bin/bash", f"--uid={USER_ID}", self.user)
            (self.root / "etc/sudoers.d" / self.user).write_text(
                f'Defaults env_keep += "http_proxy https_proxy"\n{self.user} ALL=(ALL) NOPASSWD: ALL\n', encoding="utf-8")
        shutil.rmtree(self.root / "var/lib/apt/lists")  # Debian's images have none
        self.copy_sources()

    def remove(self) -> None:
        shutil.rmtree(self.root, ignore_errors=True)

    def copy_sources(self) -> None:
        """Copies only the files that differ, so that a repeated run compiles little."""
        for file in tracked_files():
            source, target = cluster.ROOT / file, self.tree / file
            if not target.exists() or not filecmp.cmp(source, target, shallow=False):
                target.parent.mkdir(parents=True, exist_ok=True)
                target.unlink(missing_ok=True)
                shutil.copy(source, target, follow_symlinks=False)
        run("chown", "-R", f"--reference={self.tree.parent}", self.tree)

    def save_packages(self) -> None:
        chroot.Chroot(self.root).run("apt-get", "-qq", "autoclean")  # drops superseded versions
        shutil.rmtree(self.saved_packages, ignore_errors=True)
        link_packages(self.apt_cache, self.saved_packages)

    def compiler_cache(self) -> tuple[pathlib.Path, str]:
        """Its directory and size limit. Only root can write to the host's."""
        directory, size = chroot.BASES / f"{self.release}.ccache", "5G"
        if self.user == "root" and shutil.which("ccache"):
            name, size = (run("ccache", "--get-config", key).strip() for key in ("cache_dir", "max_size"))
            directory = pathlib.Path(name)
        directory.mkdir(parents=True, exist_ok=True)
        if self.user != "root":
            shutil.chown(directory, USER_ID)
        return directory, size

    def run(self, command: str) -> list[str]:
        """Runs a command that must succeed in the user's login shell. Prints its output with times, and returns the lines."""
        cache, size = self.compiler_cache()
        # The locale is part of the compiler cache's keys.
        variables = {name: value for name, value in os.environ.items() if re.fullmatch(r"LANG|LC_\w+|https?_proxy", name)}
        variables |= {"CCACHE_DIR": "/var/cache/ccache", "CCACHE_MAXSIZE": size, "GATEHOUSE_TEST_PORTS": PORTS,
                      "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(TOOLCHAIN / "wheels")}
        login = ["su", "--login", f"--whitelist-environment={','.join(variables)}", self.user, "-c",
                 f"PATH={shlex.quote(str(TOOLCHAIN))}/bin:$PATH && cd gatehouse && {command}"]
        began, lines = time.monotonic(), []
        with subprocess.Popen([*cluster.DIE_WITH_PARENT, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-euc",
                               ENTER, "sh", self.root, cache, TOOLCHAIN, *login], env=chroot.ENVIRONMENT | variables,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace") as process:
            for line in process.stdout or ():
                lines.append(line.rstrip())
                print(f"{time.monotonic() - began:6.1f} s  {lines[-1]}", flush=True)
        if process.returncode != 0:
            raise AssertionError(f"{command} exited with {process.returncode} in {self.root}")
        return lines


def fetch_toolchain() -> None:
    if shutil.which("micromamba") is None:
        raise cluster.NotHere("micromamba is not installed")
    run(cluster.ROOT / "cmake/install-toolchain", TOOLCHAIN)
    run(sys.executable, "-m", "pip", "download", "--dest", TOOLCHAIN / "wheels", "--requirement", cluster.ROOT / "tests/requirements.txt")


def tracked_files():
    done = subprocess.run(["git", "-c", f"safe.directory={cluster.ROOT}", "ls-files", "-z"], cwd=cluster.ROOT,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise cluster.NotHere(f"this is no work tree of git: {done.stderr.strip()}")
    return [file for file in done.stdout.split("\0") if file and os.path.lexists(cluster.ROOT / file)]


def link_packages(source, target):
    target.mkdir(exist_ok=True)
    for package in source.glob("*.deb"):
        if not (target / package.name).exists():
            os.link(package, target / package.name)


def check_quickstart(system: System) -> None:
    lines = system.run(QUICKSTART)
    if not lines[-1].endswith("all answers are as they should be"):
        raise AssertionError(f"{QUICKSTART} did not finish its checks")
    answers = [line for line in lines if line.startswith("ok  ")]
    for answered in ANSWERED:
        if not any(answered in line for line in answers):
            raise AssertionError(f"no answer about {answered}")
    built = sorted(file.name for file in (system.tree / "build/release/bin").iterdir() if file.is_file())
    if built != ["gatehouse-member", "gatehouse-proxy", "gatehousectl"]:
        raise AssertionError(f"these were built: {built}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", help="Debian's codename")
    parser.add_argument("--sudo", action="store_true", help="run as an ordinary user with sudo instead of root")
    parser.add_argument("--tests", action="store_true", help="run tests/run after the quickstart")
    parser.add_argument("--repeat", metavar="REGEX", help="update the sources of the kept system and run only these tests")
    options = parser.parse_args()
    system = System(options.release, USER if options.sudo else "root")
    if options.repeat:
        if not system.tree.exists():
            parser.error(f"--repeat: no failed run has left {system.tree}")
        system.copy_sources()
        system.run(shlex.join(["tests/run", "--full", "default", "-R", options.repeat]))
        return 0
    try:
        system.create()
    except cluster.NotHere as why:
        print(f"skipped: {why}")
        return cluster.SKIPPED
    check_quickstart(system)
    if options.tests:
        system.run("tests/run")
    system.save_packages()
    system.remove()
    return 0


if __name__ == "__main__":
    sys.exit(main())
