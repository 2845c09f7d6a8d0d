"""Seeded writes and faults for the tests of resumed watches, and the check of what a client saw.

GATEHOUSE_SEED repeats the order of writes and faults, but not their timing.
"""

import contextlib
import dataclasses
import http.client
import os
import random
import signal
from collections.abc import Callable, Sequence

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.e2e.upgrade_support import running
from tests.lib import cluster, seeds
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.lib.relay import Relay

PREFIX, PREFIX_END = "/v2/", "/v20"
V2_DIRECTORY = "/v2/w/"  # each revision changes at most one key here, as a v2 write does
Event = tuple[int, str, str | None]  # revision, key, and the value unless it is a delete


@dataclasses.dataclass
class Seen:
    name: str
    prefix: str = PREFIX
    started: bool = False
    items: list[Event | int] = dataclasses.field(default_factory=list)  # a number is the revision to resume at after a compaction


class WatchFaults(AuthCase):
    def deploy(self, size: int, *flags: str) -> None:
        """`relays` lead to a member, a forwarding proxy and a mirroring proxy."""
        self.random = random.Random(seeds.announce())
        self.etcd = self.users("--enable-v2", "--watch-progress-notify-interval=100ms", *flags, size=size, enabled=False).etcd
        self.proxies = [self.proxy(self.etcd.endpoints, "--enable-v2", "--drain-timeout=200ms", flag, *flags)
                        for flag in ("--mirror-by-use=false", f"--mirror={PREFIX[:-1]}")]
        self.wait_for_mirror(self.proxies[1], '"serving"')
        self.relays = [self.enterContext(Relay(server.endpoint)) for server in (self.etcd.members[0], *self.proxies)]
        self.revision = 1
        self.written: list[Event] = []
        self.keys: list[str] = []
        self.compactions: list[int] = []
        self.successors: dict[cluster.Proxy, int] = {}
        for proxy in self.proxies:
            self.addCleanup(self.stop_proxy, proxy, signal.SIGKILL)

    def commit(self, path: str, body: dict) -> dict:
        """Repeats an idempotent request until it has been applied."""
        def attempt() -> dict | None:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, answer = try_post(int(self.etcd.endpoints[-1].split(":")[1]), path, body)
                if status == 200 or "compacted" in answer["message"]:
                    return answer
            return None
        return wait_for(attempt, path, 60)

    def write(self) -> None:
        """A few revisions, of which every client sees the last."""
        for kind in [*self.random.choices(("put", "several", "delete", "elsewhere"), k=self.random.randint(1, 6)), "put"]:
            self.revision += 1
            changes: dict[str, str | None] = {}
            if kind == "delete" and self.keys:
                changes[self.keys.pop(self.random.randrange(len(self.keys)))] = None
            elif kind != "elsewhere":
                self.keys.append(f"{V2_DIRECTORY}{self.revision}")
                changes[self.keys[-1]] = "v" * self.random.choice((1, 10, 5000))
            if kind == "several":
                changes |= {f"{PREFIX}x/{n}": str(self.revision) for n in range(3)}
            operations = [{"request_put": {"key": b64(key), "value": b64(value)}} if value else {"request_delete_range": {"key": b64(key)}}
                          for key, value in {**changes, "/last": "1"}.items()]
            once = {"key": b64("/last"), "target": "MOD", "result": "LESS", "mod_revision": self.revision}
            answer = self.commit("/v3/kv/txn", {"compare": [once], "success": operations})
            self.assertEqual(int(answer["header"]["revision"]), self.revision)
            self.written += [(self.revision, key, value) for key, value in changes.items()]

    def disconnect(self, allowance: int = 0, compact: bool = False) -> None:
        """Loses what is in flight beyond `allowance` bytes, and writes while the clients are away."""
        for relay in self.relays:
            relay.hold_after(allowance)
        self.write()
        for relay in self.relays:
            relay.cut()
            relay.release()
        self.write()
        if compact:
            self.compactions.append(self.revision - self.random.randint(1, 2))
            self.commit("/v3/kv/compaction", {"revision": self.compactions[-1], "physical": True})
        for relay in self.relays:
            relay.mend()

    def restart_member(self) -> None:
        member = self.random.choice(self.etcd.members)
        self.random.choice((member.stop, member.kill))()
        member.start()

    def stop_proxy(self, proxy: cluster.Proxy, how: signal.Signals) -> None:
        if (pid := self.successors.pop(proxy, 0)) and running(pid):
            os.kill(pid, how)
            wait_for(lambda: not running(pid), "the proxy to exit")
        (proxy.kill if how == signal.SIGKILL else proxy.stop)()

    def restart_proxies(self) -> None:
        for proxy in self.proxies:
            self.stop_proxy(proxy, self.random.choice((signal.SIGTERM, signal.SIGKILL)))
            self.write()
            proxy.start()

    def upgrade_proxies(self) -> None:
        old = [self.successors.get(proxy, proxy.process.pid) for proxy in self.proxies]
        for proxy, pid in zip(self.proxies, old, strict=True):
            code, out, err = cluster.command(support.PROXY, "upgrade", pid)
            self.assertEqual(code, 0, err)
            self.successors[proxy] = int(out.split()[1])
            self.write()
        wait_for(lambda: not any(map(running, old)), "the old proxies to exit")

    def caught_up(self, seen: Seen) -> bool:
        """Fails unless the client has seen the writes once and in order, except those that a reported compaction removed."""
        expected = [event for event in self.written if event[1].startswith(seen.prefix)]
        for item in list(seen.items):
            if isinstance(item, int):
                self.assertIn(item, self.compactions if seen.prefix == PREFIX else [each + 1 for each in self.compactions], seen.name)
                expected = [event for event in expected if event[0] >= item]
            else:
                self.assertEqual(item, expected.pop(0) if expected else None, seen.name)
        return not expected

    def catch_up(self, clients: Callable[[], Sequence[Seen]]) -> None:
        with contextlib.suppress(TimeoutError):
            wait_for(lambda: all(map(self.caught_up, clients())), "the clients", 45)
        self.assertEqual([seen.name for seen in clients() if not self.caught_up(seen)], [], "they are stuck")

    def run_faults(self, clients: Callable[[], Sequence[Seen]], rounds: int) -> None:
        def compact() -> None:
            self.catch_up(clients)  # or the compaction would excuse earlier losses
            self.disconnect(compact=True)

        wait_for(lambda: all(seen.started for seen in clients()), "the watches")
        self.disconnect()  # before the first event
        faults = [lambda: self.disconnect(self.random.randrange(20_000)), compact, self.restart_member, self.restart_proxies,
                  self.upgrade_proxies] * rounds
        self.random.shuffle(faults)
        for fault in faults:
            if self.random.random() < 0.7:
                self.catch_up(clients)
            self.write()
            fault()
            self.write()
        self.catch_up(clients)
        self.assertTrue(any(isinstance(item, int) for seen in clients() for item in seen.items), "no client met a compaction")
