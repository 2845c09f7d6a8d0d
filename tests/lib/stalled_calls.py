"""Holds a running process's system calls. With strace, because etcd and static programs ignore LD_PRELOAD."""

import contextlib
import shutil
from collections.abc import Iterator

from tests.lib import cluster

SYNC = "fsync,fdatasync"
RENAME = "/^rename"


@contextlib.contextmanager
def stalled(daemon: cluster.Daemon, calls: str) -> Iterator[None]:
    """Within it, these calls do not return. Raises cluster.NotHere."""
    if not shutil.which("strace"):
        raise cluster.NotHere("install strace")
    tracer = cluster.Daemon(f"strace-{daemon.name}", ["strace", "-f", "-p", daemon.process.pid, "-o", "/dev/null", "-e", f"trace={calls}",
                                                      "-e", f"inject={calls}:delay_enter=300s"], daemon.directory)
    tracer.spawn()
    try:
        cluster.wait_for(lambda: "attached" in tracer.log() or not tracer.alive(), "strace")
        if not tracer.alive():
            raise cluster.NotHere("strace may not attach; see kernel.yama.ptrace_scope")
        yield
    finally:
        tracer.kill()
