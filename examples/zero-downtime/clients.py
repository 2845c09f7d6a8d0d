"""HTTP clients that never retry, and count their failures."""

import collections
import contextlib
import http.client
import threading
import time
from collections.abc import Callable
from typing import Self


def get(address: str, port: int, path: str = "/") -> str:
    """The body of a successful response, otherwise ""."""
    connection = http.client.HTTPConnection(address, port, timeout=10)
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        connection.request("GET", path, headers={"Host": "web.example.com"})
        response = connection.getresponse()
        return response.read().decode().strip() if response.status == 200 else ""
    return ""


class Client(threading.Thread):
    """Repeats one request, up to 20 times a second, while it is used as a context manager."""

    def __init__(self, name: str, address: str, port: int) -> None:
        super().__init__(name=name)
        self.sent = self.failed = 0
        self.request = lambda: get(address, port)
        self._recent: collections.deque[str] = collections.deque(maxlen=12)
        self._over = threading.Event()
        self._sending = threading.Lock()

    def run(self) -> None:
        while not self._over.wait(0.05):
            with self._sending:
                answer = self.request()
            self.sent += 1
            self._recent.append(answer)
            if not answer:
                self.failed += 1
                print(f"  a request through {self.name} failed at {time.strftime('%X')}", flush=True)

    def paused(self, restart: Callable[[], None]) -> None:
        """Sends nothing until the load balancer has restarted, and has a server again."""
        with self._sending:
            restart()
            deadline = time.monotonic() + 30
            while not self.request() and time.monotonic() < deadline:
                time.sleep(0.1)

    def recent_answers(self) -> set[str]:
        return set(self._recent.copy())

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *unused: object) -> None:
        self._over.set()
        self.join()
