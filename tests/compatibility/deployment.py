"""Members and a proxy of one release on loopback, with the optional features enabled."""

import contextlib
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator

from tests.compatibility import support
from tests.lib import cluster


def run(*words: object) -> str:
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def scrape(port: int, path: str = "/metrics") -> str:
    status, page = cluster.http_get(port, path, timeout_s=30)
    assert status == 200, page
    return page.decode()


class Deployment:
    def __init__(self, programs: support.Programs, size: int, stack: contextlib.ExitStack, member_flags: tuple[str, ...]) -> None:
        self.programs = programs
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-compatibility-")))
        self.backup = self.directory / "backup"
        self.members = stack.enter_context(cluster.EtcdCluster(size, self.directory, [
            "--enable-v2", "--autopilot", "--bcrypt-cost=4", f"--backup-to={self.backup}", *member_flags,
        ], kind=programs.member)).members
        self.endpoints = [member.endpoint for member in self.members]
        self.proxy_metrics_port = cluster.free_port()
        (self.directory / "services").mkdir()
        self.proxy = stack.enter_context(cluster.Proxy(self.endpoints, programs.proxy, self.directory / "proxy", [
            "--enable-v2", "--mirror=*", f"--mirror-dir={self.directory / 'mirror'}", "--experimental-serializable-ordering",
            f"--services-dir={self.directory / 'services'}", f"--metrics-addr=http://127.0.0.1:{self.proxy_metrics_port}",
            f"--dns-addr=127.0.0.1:{cluster.free_port()}", "--dns-zones=cluster.local"]))

    def ctl(self, *words: object, endpoint: str = "") -> str:
        return cluster.ctl(endpoint or self.endpoints[0], "--dial-timeout=30s", "--command-timeout=30s", *words,
                           program=self.programs.ctl, timeout_s=120)


@contextlib.contextmanager
def deployed(programs: support.Programs, size: int, *member_flags: str) -> Iterator[Deployment]:
    with contextlib.ExitStack() as stack:
        yield Deployment(programs, size, stack, member_flags)
