"""Faults of a RemoteCluster, which hit all its routes at once."""

import contextlib
import functools
import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from tests.clients.remote_cluster import RemoteCluster
from tests.lib import cluster, stalled_calls

AWAY_S = 5
# A write that is sent before its sender has seen the reset of the connection is still in flight at the fault.
NOTICE_S = 0.5


def listens(member: cluster.Member) -> bool:
    host, port = member.endpoint.split(":")
    with socket.socket() as probe:
        return member.check_alive() and probe.connect_ex((host, int(port))) == 0


class Outage:
    """A write that starts after inject() has returned must succeed, although it may have to wait for recover()."""

    def __init__(self, remote: RemoteCluster) -> None:
        self.remote = remote
        self.links = [route.link for route in remote.routes]

    def inject(self) -> None:
        self._strike()
        time.sleep(NOTICE_S)

    def recover(self) -> None:
        pass

    def _strike(self) -> None:
        raise NotImplementedError


class Reset(Outage):
    def _strike(self) -> None:
        for link in self.links:
            for member in self.remote.members:
                link.reset(member.endpoint)


class MemberLost(Outage):
    """The member that the proxies have used most crashes and stays down."""

    def _victim(self) -> cluster.Member:
        links = [route.link for route in self.remote.routes if route.proxy]
        return max(self.remote.members, key=lambda member: sum(link.bytes_carried(member.endpoint) for link in links))

    def _strike(self) -> None:
        victim = self._victim()
        victim.kill()
        for link in self.links:
            link.refuse(victim.endpoint)
        self.remote.wait_until_healthy()  # until then, a follower may forward a write to the lost leader


class LeaderLost(MemberLost):
    def _victim(self) -> cluster.Member:
        return self.remote.leader()


class Unreachable(Outage):
    """The members keep running, so leases age and other clients write."""

    def _strike(self) -> None:
        for link in self.links:
            for member in self.remote.members:
                link.refuse(member.endpoint)

    def recover(self) -> None:
        time.sleep(AWAY_S - NOTICE_S)
        for member in self.remote.members:
            if not member.alive():
                member.spawn()
        for member in self.remote.members:
            cluster.wait_for(functools.partial(listens, member), f"{member.name} to listen")
            for link in self.links:
                link.open(member.endpoint)
        self.remote.wait_until_healthy()


class Restart(Unreachable):
    """All members crash. Clients can connect again before there is a leader."""

    def _strike(self) -> None:
        super()._strike()
        for member in self.remote.members:
            member.kill()


OUTAGES = {"reset": Reset, "member-lost": MemberLost, "leader-lost": LeaderLost, "unreachable": Unreachable, "restart": Restart}


@contextlib.contextmanager
def stalled_fsync(_: RemoteCluster, member: cluster.Member) -> Iterator[None]:
    with stalled_calls.stalled(member, stalled_calls.SYNC):
        yield


@contextlib.contextmanager
def frozen(_: RemoteCluster, member: cluster.Member) -> Iterator[None]:
    member.pause()
    yield
    member.resume()


@contextlib.contextmanager
def lost_packets(remote: RemoteCluster, member: cluster.Member) -> Iterator[None]:
    """Between the clients' hosts and the member."""
    with contextlib.ExitStack() as losses:
        for route in remote.routes:
            losses.enter_context(route.link.dropping(member.endpoint))
        yield


@contextlib.contextmanager
def defragmenting(remote: RemoteCluster, member: cluster.Member) -> Iterator[None]:
    """etcd holds its database's locks until it has renamed the copy, so delaying that step stands in for a large database."""
    with ThreadPoolExecutor(1) as thread, stalled_calls.stalled(member, stalled_calls.RENAME):
        command = thread.submit(remote.defragment, member)
        cluster.wait_for(lambda: command.done() or any(member.data_dir.glob("member/snap/db.tmp*")), "the defragmentation")
        yield
    command.result()


# These close no connection, so a client that keeps waiting gets an answer from a member.
STALLS: dict[str, Callable[[RemoteCluster, cluster.Member], contextlib.AbstractContextManager[None]]] = {
    f"{role}-{name}": stall for role in ("leader", "follower")
    for name, stall in (("fsync", stalled_fsync), ("frozen", frozen), ("loss", lost_packets), ("defrag", defragmenting))}


def stall(remote: RemoteCluster, name: str, seconds: float, on_start: Callable[[], object] = lambda: None) -> None:
    """Runs one of STALLS, and returns once the cluster has recovered."""
    leader = remote.leader()
    victim = leader if name.startswith("leader") else next(member for member in remote.members if member is not leader)
    with STALLS[name](remote, victim):
        on_start()
        time.sleep(seconds)
    remote.wait_until_healthy()
    time.sleep(NOTICE_S)
