#!/usr/bin/env python3
"""The README's first command on a machine that has nothing: `examples/quickstart --once` in a Debian as debootstrap makes
it, on the files that git has of this work tree.    quickstart_test.py RELEASE

What is lent to that Debian is lent only to save time: the packages that an earlier run fetched, and this machine's compiler
cache, which the same release finds full."""

import os
import pathlib
import shutil
import subprocess
import sys
import time

sys.dont_write_bytecode = True

import chroot
from chroot import cluster, run

TREE = "root/gatehouse"
COMMAND = "examples/quickstart --once"
# Other tests run beside this one: the compiler takes what they leave. What is started then, is served as usual.
COMPILER_NICENESS, BUILT = 10, "Built release"
ANSWERED = ("/v3/kv/range", "/v3/watch", "gatehousectl", "kill -9 of the leader", "restarted and caught up")
# Mounts of a space of its own and processes that end with the first of them: nothing of it is left, whatever happens.
ENTER = """
mount -t proc proc "$1/proc"
if [ -n "$2" ]; then mount --bind "$2" "$1/var/cache/ccache"; fi
exec chroot "$1" sh -c "cd /$3 && exec $4"
"""


def main():
    release = sys.argv[1]
    root = chroot.BASES / f"{release}.quickstart"
    try:
        shutil.rmtree(root, ignore_errors=True)  # of a run that was killed
        test(release, root)
    except cluster.NotHere as why:
        print(f"skipped: {why}")
        return cluster.SKIPPED
    finally:
        shutil.rmtree(root, ignore_errors=True)
    return 0


def test(release, root):
    chroot.fresh(release, root)
    shutil.rmtree(root / "var/lib/apt/lists")  # images of Debian come without
    (root / "etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n", encoding="utf-8")
    copy_files(tracked_files(), root / TREE)
    fetched, cache = chroot.BASES / f"{release}.fetched", root / "var/cache/apt/archives"
    link_packages(fetched, cache)

    code, lines = quickstart(root)
    if code != 0 or not lines[-1].endswith("all answers are as they should be"):
        raise AssertionError(f"{COMMAND} on a bare {release} ended with {code}")
    answers = [line for line in lines if line.startswith("ok  ")]
    for answered in ANSWERED:
        if not any(answered in line for line in answers):
            raise AssertionError(f"no answer about {answered}")
    built = sorted(file.name for file in (root / TREE / "build/release/bin").iterdir() if file.is_file())
    if built != ["gatehouse-member", "gatehouse-proxy", "gatehousectl"]:
        raise AssertionError(f"these were built: {built}")

    chroot.Chroot(root).run("apt-get", "-qq", "autoclean")  # of what the archive has replaced
    shutil.rmtree(fetched, ignore_errors=True)
    link_packages(cache, fetched)


def tracked_files():
    done = subprocess.run(["git", "-c", f"safe.directory={cluster.ROOT}", "ls-files", "-z"], cwd=cluster.ROOT,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise cluster.NotHere(f"this is no work tree of git: {done.stderr.strip()}")
    return [file for file in done.stdout.split("\0") if file and os.path.lexists(cluster.ROOT / file)]


def copy_files(files, target):
    for file in files:
        (target / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(cluster.ROOT / file, target / file, follow_symlinks=False)


def link_packages(source, target):
    target.mkdir(exist_ok=True)
    for package in source.glob("*.deb"):
        if not (target / package.name).exists():
            os.link(package, target / package.name)


def quickstart(root):
    """Runs it, shows what it says and when, and returns its exit code and lines."""
    # The language is part of the compiler cache's keys.
    language = {name: value for name, value in os.environ.items() if name == "LANG" or name.startswith("LC_")}
    environment, ccache = {**chroot.ENVIRONMENT, "HOME": "/root"}, ""
    del environment["LC_ALL"]
    environment |= language
    if shutil.which("ccache"):
        ccache = run("ccache", "--get-config", "cache_dir").strip()
        environment |= {"CCACHE_DIR": "/var/cache/ccache", "CCACHE_MAXSIZE": run("ccache", "--get-config", "max_size").strip()}
        for directory in (pathlib.Path(ccache), root / "var/cache/ccache"):
            directory.mkdir(parents=True, exist_ok=True)
    began, lines = time.monotonic(), []
    with subprocess.Popen([*cluster.DIE_WITH_PARENT, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-euc",
                           ENTER, "sh", root, ccache, TREE, COMMAND], env=environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                          process_group=0) as process:
        os.setpriority(os.PRIO_PGRP, process.pid, COMPILER_NICENESS)
        for line in process.stdout:
            lines.append(line.rstrip())
            print(f"{time.monotonic() - began:6.1f} s  {lines[-1]}", flush=True)
            if line.startswith(BUILT):
                os.setpriority(os.PRIO_PGRP, process.pid, 0)
    return process.returncode, lines


if __name__ == "__main__":
    sys.exit(main())
