#!/usr/bin/env tests/python
"""A client that resumes as the manual says sees every event once, or a compaction. EventSource is in tests/ui."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import threading
from collections.abc import Callable, Iterator

from tests.e2e import support
from tests.e2e.auth_support import etcd_grpc
from tests.e2e.watch_faults import PREFIX, PREFIX_END, V2_DIRECTORY, Event, Seen, WatchFaults
from tests.lib import websocket

ROUNDS = int(os.environ.get("GATEHOUSE_ROUNDS", "1"))
WATCH = f"/v3/watch?key={PREFIX}&prefix&encoding=text&progress_notify"
TIMEOUT_S = 120  # longer than the test waits, so that reconnecting cannot hide a stuck watch


def events_of(result: dict) -> list[Event]:
    return [(int(event["kv"]["mod_revision"]), event["kv"]["key"], event["kv"].get("value")) for event in result.get("events", [])]


class Watcher:
    """Each transport's method watches for the length of one connection."""

    def __init__(self, seen: Seen, endpoint: str) -> None:
        self.seen, self.endpoint, self.next = seen, endpoint, 0

    def run(self, transport: Callable[[Watcher], None], endpoints: list[str], seed: float, over: threading.Event) -> None:
        self.random = random.Random(seed)
        while not over.is_set():
            before = self.next
            with contextlib.suppress(OSError, http.client.HTTPException, websocket.Refused):
                transport(self)
            if self.next == before:
                over.wait(0.05)
            self.endpoint = self.random.choice(endpoints)

    def advance(self, revision: int) -> None:
        self.next, self.seen.started = max(self.next, revision), True

    def compacted(self, revision: int) -> None:
        assert revision > self.next, (self.seen.name, revision, self.next)
        self.seen.items.append(revision)
        self.advance(revision)

    def take(self, result: dict, events: list[Event]) -> bool:
        """False if the watch has ended."""
        if result.get("compact_revision"):
            self.compacted(int(result["compact_revision"]))
        if not result or result.get("canceled"):
            return False
        self.seen.items += events
        if not (result.get("created") and self.next):
            self.advance((events[-1][0] if events else int(result["header"]["revision"])) + 1)
        return True

    def take_json(self, text: str | bytes) -> bool:
        result = json.loads(text).get("result", {})
        return self.take(result, events_of(result))

    @contextlib.contextmanager
    def request(self, method: str, path: str) -> Iterator[http.client.HTTPResponse]:
        with contextlib.closing(http.client.HTTPConnection(self.endpoint, timeout=TIMEOUT_S)) as connection:
            connection.request(method, path)
            with connection.getresponse() as response:
                yield response

    def grpc(self) -> None:
        with contextlib.closing(etcd_grpc.Client(self.endpoint)) as client, contextlib.closing(client.watch()) as watch:
            answer = watch.create(PREFIX, PREFIX_END, self.next, progress_notify=True)
            while answer and self.take({**vars(answer), "header": {"revision": answer.revision}},
                                       [(kv.mod_revision, kv.key.decode(), kv.value.decode() or None) for _, kv, _ in answer.events]):
                answer = watch.receive(TIMEOUT_S)

    def json_lines(self) -> None:
        with self.request("POST", f"{WATCH}&start_revision={self.next}") as response:
            while (line := response.readline()).endswith(b"\n") and self.take_json(line):
                pass

    def web_socket(self) -> None:
        with websocket.WebSocket(int(self.endpoint.split(":")[1]), WATCH, timeout_s=TIMEOUT_S) as socket:
            socket.send(json.dumps({"create_request": {"start_revision": self.next}}))
            with contextlib.suppress(json.JSONDecodeError):  # this client returns a frame that was cut off
                while (text := socket.receive_text()) and self.take_json(text):
                    pass

    def long_poll(self) -> None:
        timeout = self.random.choice(("1ms", "300ms"))  # the short one ends while history is being read
        with self.request("GET", f"{WATCH}&start_revision={self.next}&timeout={timeout}") as response:
            result = json.loads(response.read() or "{}").get("result", {})
            self.seen.items += events_of(result)
            if "compact_revision" in result:
                self.compacted(int(result["compact_revision"]))
            elif following := response.headers["x-gatehouse-next-revision"]:
                self.next, self.seen.started = int(following), True

    def v2(self, options: str = "") -> None:
        with self.request("GET", f"/v2/keys/w?wait=true&recursive=true&waitIndex={self.next}{options}") as response:
            if response.status == 200 and not self.next:
                self.advance(int(response.headers["x-etcd-index"]) + 1)
            while (line := response.readline()).endswith(b"\n"):
                answer = json.loads(line)
                if answer.get("errorCode") == 401:
                    self.compacted(int(answer["cause"].split("[")[1].split("/")[0]))
                elif node := answer.get("node"):
                    self.seen.items.append((node["modifiedIndex"], "/v2" + node["key"], node.get("value")))
                    self.advance(node["modifiedIndex"] + 1)

    def v2_stream(self) -> None:
        self.v2("&stream=true")


class Resume(WatchFaults):
    def test_every_transport(self) -> None:
        self.deploy(size=1 if ROUNDS == 1 else 3)
        endpoints, over = [relay.endpoint for relay in self.relays], threading.Event()
        everyone: list[Seen] = []
        threads: list[concurrent.futures.Future] = []

        def clients() -> list[Seen]:
            for thread in threads:
                if thread.done():
                    thread.result()
            return everyone

        with concurrent.futures.ThreadPoolExecutor(24) as pool:
            for transport in (Watcher.grpc, Watcher.json_lines, Watcher.web_socket, Watcher.long_poll, Watcher.v2, Watcher.v2_stream):
                for path, choices in (("member", endpoints[:1]), ("proxy", endpoints[1:2]), ("mirror", endpoints[2:]), ("any", endpoints)):
                    everyone.append(Seen(f"{transport.__name__}/{path}", V2_DIRECTORY if "v2" in transport.__name__ else PREFIX))
                    threads.append(pool.submit(Watcher(everyone[-1], choices[0]).run, transport, choices, self.random.random(), over))
            try:
                self.run_faults(clients, ROUNDS)
            finally:
                over.set()
                for relay in self.relays:
                    relay.close()


if __name__ == "__main__":
    support.main()
