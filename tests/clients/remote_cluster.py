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


def leads(member: cluster.Member) -> bool:
    page = cluster.http_get(member.health_port, "/metrics")
    return bool(page and re.search(rb"(?m)^etcd_server_is_leader 1", page[1]))


class RemoteCluster:
    def __init__(self, kind: str, directory: pathlib.Path, stack: contextlib.ExitStack, flags: Sequence[str] = ()) -> None:
        self._directory, self._stack = directory, stack
        self.routes: list[Route] = []
        self._has_users = False
        # clientv3 logs in for every stream, so the default cost of a password would dominate the run.
        self.members = cluster.EtcdCluster(3, directory, ["--bcrypt-cost=4", *flags], kind=kind).create()
        self.peer_link = Link(self.driver("peer-link"), [member.peer_url.removeprefix("http://") for member in self.members])
        for member in self.members:
            for flag in ("--initial-advertise-peer-urls", "--initial-cluster"):
                at = member.argv.index(flag) + 1
                member.argv[at] = re.sub(r"(?<=//)[^,]+", lambda peer: self.peer_link.entrances[peer[0]], member.argv[at])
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

    def enable_users(self) -> None:
        """Adds root, and app with access to the keys below /. Proxies get no user, as by default."""
        leader = self.leader()
        for name in ("root", "app"):
            post(leader, "/v3/auth/role/add", {"name": name})
            post(leader, "/v3/auth/user/add", {"name": name, "password": PASSWORD})
            post(leader, "/v3/auth/user/grant", {"user": name, "role": name})
        permission = {"permType": "READWRITE", "key": b64("/"), "range_end": b64("0")}
        post(leader, "/v3/auth/role/grant", {"name": "app", "perm": permission})
        post(leader, "/v3/auth/enable", {})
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
