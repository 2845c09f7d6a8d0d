"""The paths from a client to one member of a cluster."""

import contextlib
import re

from tests.clients.dataset import end_of
from tests.lib import cluster, mirrors
from tests.lib.etcd_grpc import Client, one
from tests.lib.relay import Relay

NAMESPACE = "/tenant"
MIRRORED = "/mirrored/"
FORWARDING = "--mirror-by-use=false"
PROXY_FLAGS = {"default": [], "forwarded": [FORWARDING], "mirrored": [FORWARDING, f"--mirror={MIRRORED}"],
               "namespace": [FORWARDING, f"--namespace={NAMESPACE}"]}
PATHS = ("direct", *PROXY_FLAGS)


def namespace_of(path):
    return NAMESPACE if path == "namespace" else ""


def leader_among(members):
    for member in members:
        with contextlib.closing(Client(member.endpoint)) as client:
            status = client.call("/etcdserverpb.Maintenance/Status", b"")
        if one(status.fields, 4) == status.member_id:
            return member
    return None


def serves_mirror(proxy):
    page = cluster.http_get(proxy.port, "/proxy/metrics")
    return page and re.search(rb"(?m)^gatehouse_proxy_cache_serving\S* 1", page[1])


class Deployment:
    """Starts a proxy for each path that needs one. Until allow_failover(), every path leads to `target`, the leader."""

    def __init__(self, members, paths, program, flags, directory, stack):
        self.stack = stack
        self.target = cluster.wait_for(lambda: leader_among(members), "a leader")
        self.others = [member for member in members if member is not self.target]
        self.observer = stack.enter_context(contextlib.closing(Client(self.others[0].endpoint)))
        self._detours = [stack.enter_context(Relay(member.endpoint)) for member in self.others]
        for detour in self._detours:
            detour.cut()
        endpoints = [server.endpoint for server in (self.target, *self._detours)]
        self.proxies = {path: cluster.Proxy(endpoints, program, directory / path, [*own, *flags])
                        for path, own in PROXY_FLAGS.items() if path in paths}
        for proxy in self.proxies.values():
            stack.callback(proxy.kill)
        self.start_proxies()

    def start_proxies(self):
        for proxy in self.proxies.values():
            proxy.start()
        if "mirrored" in self.proxies:
            cluster.wait_for(lambda: serves_mirror(self.proxies["mirrored"]), "the mirror")

    def attract_mirror(self, path, prefix):
        """On the default path, reads the prefix until an automatic mirror serves it, so that the fault hits that mirror."""
        if path == "default":
            with contextlib.closing(Client(self.endpoint(path))) as client:
                mirrors.attract(client, prefix, end_of(prefix))

    def endpoint(self, path):
        return self.proxies.get(path, self.target).endpoint

    def compact(self):
        """Compacts beyond the revision that follows any watcher's last event."""
        self.observer.put("/unwatched", "1")
        self.observer.compact(self.observer.put("/unwatched", "2").revision)

    def allow_failover(self):
        for detour in self._detours:
            detour.mend()
