"""A network link to some servers on loopback, with a delay and a rate that all its connections share.

Unlike lib/relay.py, it keeps any number of messages in flight, and it can refuse and reset connections. Unlike
network/slow_link.py, it needs no privileges, but it does not model TCP's timers or congestion control.
"""

import contextlib
from collections.abc import Iterable, Iterator

from tests.clients.drivers import Driver
from tests.lib import cluster


class Link:
    """Needs a Go driver of its own. `entrances` maps each server's endpoint to the one that leads to it over the link.

    With `queue_ms`, a full link delays every connection by that long, as a router's queue does, and the rest of a backlog stays
    in its sender's socket. That costs too much CPU for a link without a limited rate.
    """

    def __init__(self, driver: Driver, servers: Iterable[str], queue_ms: int = 0) -> None:
        self._driver = driver
        driver.call("", "link-queue", delayMs=queue_ms).result()
        self.entrances = {server: f"127.0.0.1:{cluster.free_port()}" for server in servers}
        for server in self.entrances:
            self.open(server)

    def shape(self, round_trip_ms: int, megabits: int = 0) -> None:
        """The rate is per second and direction; 0 is unlimited."""
        self._driver.call("", "link-shape", delayMs=round_trip_ms, rate=megabits * 1_000_000).result()

    def open(self, server: str) -> None:
        self._driver.call(self.entrances[server], "link-open", target=server).result()

    def reset(self, server: str) -> None:
        self._driver.call(self.entrances[server], "link-reset").result()

    def refuse(self, server: str) -> None:
        """Resets the connections, and refuses new ones until open()."""
        self._driver.call(self.entrances[server], "link-refuse").result()

    @contextlib.contextmanager
    def dropping(self, server: str) -> Iterator[None]:
        """Within it, all packets are lost. What they carried arrives afterward, unless its sender has reset the connection."""
        self._driver.call(self.entrances[server], "link-drop").result()
        yield
        self._driver.call(self.entrances[server], "link-deliver").result()

    def bytes_carried(self, server: str) -> int:
        """From that server."""
        return self._driver.call(self.entrances[server], "link-bytes").result()

    def messages_carried(self, server: str) -> int:
        """The gRPC messages and HTTP/1 requests to that server, without a proxy's health checks and token refreshes."""
        return self._driver.call(self.entrances[server], "link-messages").result()
