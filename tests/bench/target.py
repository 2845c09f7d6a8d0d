"""A cluster to put load on: one member, or several, by default with mutual TLS on the client and peer ports."""

import contextlib
import dataclasses
import pathlib
import tempfile
from collections.abc import Iterator, Sequence

from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster, etcd_rest


@dataclasses.dataclass
class Target:
    members: list[cluster.Member]
    tls: certificates.Certificates | None

    def post(self, member: cluster.Member, path: str, body: dict) -> dict:
        return etcd_rest.post(member, path, body, tls=self.tls, timeout_s=60)

    def status(self, member: cluster.Member) -> dict:
        return self.post(member, "/v3/maintenance/status", {})

    def leader(self) -> cluster.Member:
        return next(each for each in self.members if (status := self.status(each))["leader"] == status["header"]["member_id"])

    def flags(self, through: Sequence[cluster.Member]) -> list[str]:
        """For gatehouse-bench. The CPU time of all members counts."""
        return [f"--endpoint={','.join(member.client_url for member in through)}",
                *(f"--pid={member.process.pid}" for member in self.members), *(bench.tls_flags(self.tls) if self.tls else [])]


@contextlib.contextmanager
def running(program: str, size: int, parent: pathlib.Path, wrapper: Sequence[str] = (), plaintext: bool = False) -> Iterator[Target]:
    with tempfile.TemporaryDirectory(prefix="bench-", dir=parent.resolve()) as directory, contextlib.ExitStack() as stack:
        tls = certificates.make(directory) if size > 1 and not plaintext else None
        scheme = "https" if tls else "http"
        flags = [f"--quota-backend-bytes={8 << 30}", "--log-level=error"]
        if tls:
            flags += [f"--peer-cert-file={tls.cert}", f"--peer-key-file={tls.key}", f"--peer-trusted-ca-file={tls.ca}",
                      "--peer-client-cert-auth"]
        ports = {f"m{number}": [cluster.free_port() for _ in range(3)] for number in range(size)}
        peers = ",".join(f"{name}={scheme}://127.0.0.1:{own[1]}" for name, own in ports.items())
        target = Target([cluster.Member(program, name, own, peers, directory, flags, tls) for name, own in ports.items()], tls)
        for member in target.members:
            member.argv = [word.replace("http", scheme) if word == member.peer_url else word for word in member.argv]
            member.argv[:0] = wrapper
            member.spawn()
            stack.callback(member.kill)
        for member in target.members:
            cluster.wait_for(member.healthy, f"{member.name} to be healthy")
        yield target
