"""Three members that reach each other, and are reached by clients and proxies, over links (link.py)."""

import contextlib
import dataclasses
import pathlib
import re
from collections.abc import Sequence

from tests.clients.drivers import Driver
from tests.clients.link import Link
from tests.lib import cluster
from tests.lib.etcd_rest import b64, post

PASSWORD = "made-up-password"


@dataclasses.dataclass
class Route:
    """How the clients of one host reach the members: over the link, and through a proxy on that host if there is one."""

    name: str
    link: Link
    endpoints: list[str]
    proxy: cluster.Proxy | None = None


def jwt_flag(directory: pathlib.Path) -> str:
    """Writes a key, and returns the flag with which members sign their tokens with it."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "jwt.key").write_text("a made-up key that signs the test's tokens")
    return f"--auth-token=jwt,priv-key={directory}/jwt.key,sign-method=HS256"


def leads(member: cluster.Member) -> bool:
    page = cluster.http_get(member.health_port, "/metrics")
    return bool(page and re.search(rb"(?m)^etcd_server_is_leader 1", page[1]))


def add_users(member: cluster.Member, *others: str) -> None:
    """Adds root, and app and the others with access to the keys below /. Proxies get no user, as by default."""
    for name in ("root", "app", *others):
        post(member, "/v3/auth/role/add", {"name": name})
        post(member, "/v3/auth/user/add", {"name": name, "password": PASSWORD})
        post(member, "/v3/auth/user/grant", {"user": name, "role": name})
    permission = {"permType": "READWRITE", "key": b64("/"), "range_end": b64("0")}
    for name in ("app", *others):
        post(member, "/v3/auth/role/grant", {"name": name, "perm": permission})
    post(member, "/v3/auth/enable", {})


class RemoteCluster:
    def __init__(self, kind: str, directory: pathlib.Path, stack: contextlib.ExitStack, flags: Sequence[str] = (),
                 peer_queue_ms: int = 0, linked_peers: bool = True, launcher: Sequence[str] = ()) -> None:
        """Without `linked_peers`, the members bypass their link, which saves its CPU time. `launcher` precedes their commands."""
        self._directory, self._stack = directory, stack
        self.routes: list[Route] = []
        self._has_users = False
        # clientv3 logs in for every stream, so the default cost of a password would dominate the run.
        self.members = cluster.EtcdCluster(3, directory, ["--bcrypt-cost=4", *flags], kind=kind).create()
        peers = [member.peer_url.removeprefix("http://") for member in self.members]
        self.peer_link = Link(self.driver("peer-link"), peers, peer_queue_ms)
        for member in self.members if linked_peers else ():
            for flag in ("--initial-advertise-peer-urls", "--initial-cluster"):
                at = member.argv.index(flag) + 1
                member.argv[at] = re.sub(r"(?<=//)[^,]+", lambda peer: self.peer_link.entrances[peer[0]], member.argv[at])
        for member in self.members:
            member.argv[:0] = launcher
        stack.callback(self.members.stop)
        self.members.start()

    def driver(self, name: str) -> Driver:
        return self._stack.enter_context(Driver("go", self._directory / name))

    def leader(self) -> cluster.Member:
        """Unlike EtcdCluster.leader(), it also works with authentication."""
        return cluster.wait_for(lambda: next(filter(leads, self.members.running()), None), "a leader")

    def wait_until_healthy(self) -> None:
        self.leader()
        for member in self.members.running():
            cluster.wait_for(member.healthy, f"{member.name} to be healthy")

    def enable_users(self, *others: str) -> None:
        add_users(self.leader(), *others)
        self._has_users = True
        self.wait_until_healthy()

    def defragment(self, member: cluster.Member) -> None:
        login = ["--user", f"root:{PASSWORD}"] if self._has_users else []
        cluster.ctl(member, "--command-timeout=60s", *login, "defrag", timeout_s=70)

    def route(self, name: str, delay_ms: int = 0, megabits: int = 0, members: Sequence[cluster.Member] = ()) -> Route:
        """Adds a direct route to the given members, or to all."""
        link = Link(self.driver(f"{name}-link"), self.members.endpoints)
        link.shape(delay_ms, megabits)
        self.routes.append(Route(name, link, [link.entrances[member.endpoint] for member in members or self.members]))
        return self.routes[-1]

    def add_proxy(self, route: Route, program: str | None) -> None:
        """Starts a proxy with default flags at the clients' end of the route."""
        route.proxy = cluster.Proxy(route.endpoints, program, self._directory / route.name)
        self._stack.callback(route.proxy.kill)
        route.endpoints = route.proxy.start().endpoints
