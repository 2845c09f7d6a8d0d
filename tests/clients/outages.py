"""Faults of a RemoteCluster, which hit all its routes at once."""

import functools
import socket
import time

from tests.clients.remote_cluster import RemoteCluster
from tests.lib import cluster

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
