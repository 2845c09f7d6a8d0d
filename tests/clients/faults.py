"""What happens to the servers of a Deployment while every client is in the middle of an answer.

inject() runs while the answers are held back, and recover() after they are released.
"""

import signal
import subprocess
import time

from tests.clients import support
from tests.clients.deployment import PATHS, PROXY_FLAGS

PAUSE_S = 3


def check_clean_exit(daemon):
    code = daemon.process.wait(60)
    assert code in (0, -signal.SIGTERM), f"{daemon.name} exited with {code}"


class Fault:
    """No fault: the clients only pause."""

    paths: tuple[str, ...] = PATHS  # on which it is tested
    unharmed: tuple[str, ...] = PATHS  # paths on which answers in flight must succeed
    failing_over: tuple[str, ...] = ()  # paths on which calls must end, and watches continue, before recover()
    delays_writes = False  # on every path, a write or transaction in flight waits for recover() and then succeeds
    proxy_flags: tuple[str, ...] = ()
    moves_leader = False
    orderly = True  # a server that ends a watch stream sends progress first
    spares_mirrors = True
    spares_waiting_calls = True

    def __init__(self, deployment):
        self.deployment = deployment
        self.member, self.proxies = deployment.target, list(deployment.proxies.values())

    def inject(self):
        pass

    def recover(self):
        pass

    def check_servers(self):
        for server in (self.member, *self.deployment.others, *self.proxies):
            server.check_alive()


class MemberKilled(Fault):
    orderly = False
    unharmed = ()
    failing_over = tuple(PROXY_FLAGS)
    moves_leader = True
    spares_waiting_calls = False

    def inject(self):
        self.member.kill()

    def recover(self):
        self.member.start()


class MemberStopped(MemberKilled):
    """The answers outlast the member's grace period."""

    orderly = True

    def inject(self):
        self.member.process.terminate()
        check_clean_exit(self.member)


class MemberRestarted(MemberKilled):
    """A step of a rolling upgrade: the answers continue while the member shuts down."""

    orderly = True
    failing_over = ()

    def inject(self):
        self.member.process.terminate()

    def recover(self):
        check_clean_exit(self.member)
        self.member.start()


class MemberPaused(Fault):
    orderly = False
    unharmed = ("direct",)
    failing_over = tuple(PROXY_FLAGS)
    delays_writes = True
    moves_leader = True
    spares_waiting_calls = False

    def inject(self):
        self.member.pause()

    def recover(self):
        self.member.resume()


class ProxyKilled(Fault):
    orderly = False
    paths = tuple(PROXY_FLAGS)
    unharmed = ()
    spares_mirrors = spares_waiting_calls = False

    def inject(self):
        for proxy in self.proxies:
            proxy.kill()

    def recover(self):
        self.deployment.start_proxies()


class ProxyStopped(ProxyKilled):
    """The answers outlast the drain timeout."""

    orderly = True
    proxy_flags = ("--drain-timeout=1s",)

    def inject(self):
        for proxy in self.proxies:
            proxy.process.terminate()
        for proxy in self.proxies:
            check_clean_exit(proxy)


class ProxyUpgraded(Fault):
    paths = tuple(PROXY_FLAGS)
    proxy_flags = ("--drain-timeout=20s",)  # for hundreds of megabytes on a busy machine
    spares_waiting_calls = False

    def inject(self):
        for proxy in self.proxies:
            output = subprocess.check_output([*proxy.command, "upgrade", str(proxy.process.pid)], text=True)
            self.deployment.stack.enter_context(support.killing(int(output.split()[1])))

    def recover(self):
        while self.proxies:
            check_clean_exit(self.proxies.pop())


class ProxyPaused(Fault):
    paths = tuple(PROXY_FLAGS)

    def inject(self):
        for proxy in self.proxies:
            proxy.pause()

    def recover(self):
        time.sleep(PAUSE_S)
        for proxy in self.proxies:
            proxy.resume()


class ClientStalled(Fault):
    """The proxies cancel the answers halfway, on connections that stay open."""

    paths = tuple(PROXY_FLAGS)
    unharmed = ()
    proxy_flags = ("--response-stall-timeout=1s",)
    spares_mirrors = False

    def inject(self):
        time.sleep(PAUSE_S)


FAULTS = {
    "none": Fault, "client-stalled": ClientStalled,
    "member-killed": MemberKilled, "member-stopped": MemberStopped, "member-restarted": MemberRestarted,
    "member-paused": MemberPaused,
    "proxy-killed": ProxyKilled, "proxy-stopped": ProxyStopped, "proxy-upgraded": ProxyUpgraded, "proxy-paused": ProxyPaused,
}
