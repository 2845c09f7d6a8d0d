#!/usr/bin/env python3
"""Replaces a running cluster of etcd by one of Gatehouse, member by member, and goes back, while clients write, read and watch.

    examples/takeover/takeover.py [--etcd PROGRAM] [--member PROGRAM]

Prints what the clients saw, beside the same round in which each member is only restarted. Ends with 1 if one of them missed
anything. PROGRAM of etcd: 3.6 or later; where none is given, tests/oracle builds one.
"""

import argparse
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

from tests.lib import cluster

WRITERS, READERS = 3, 3
CALL_TIMEOUT_S = 2.0  # then the client asks the next member
SETTLE_S = 1.0        # between two members, as an operator would look
GIVE_UP_S = 30.0


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Client:
    """Calls over REST, at another member when one does not answer. Keeps the longest time that a call took in all."""

    def __init__(self, endpoints: list[str], first: int) -> None:
        self._endpoints = itertools.cycle(endpoints[first:] + endpoints[:first])
        self._connect()
        self.calls, self.longest_s = 0, 0.0

    def _connect(self) -> None:
        self._connection = http.client.HTTPConnection(next(self._endpoints), timeout=CALL_TIMEOUT_S)

    def call(self, path: str, body: dict) -> dict:
        began = time.monotonic()
        while True:
            try:
                self._connection.request("POST", path, json.dumps(body))
                answer = self._connection.getresponse()
                text = answer.read()
                if answer.status == http.HTTPStatus.OK:
                    break
            except (OSError, http.client.HTTPException):
                pass
            if time.monotonic() > began + GIVE_UP_S:
                raise TimeoutError(f"no member answers {path}")
            self._connection.close()
            self._connect()
            time.sleep(0.005)
        self.calls += 1
        self.longest_s = max(self.longest_s, time.monotonic() - began)
        return json.loads(text)


class Load:
    """Clients that go on until stop()."""

    def __init__(self, endpoints: list[str]) -> None:
        self._endpoints, self._over = endpoints, threading.Event()
        self._written: dict[int, float] = {}  # revision: when its client was answered
        self._seen: dict[int, float] = {}     # revision: when its event came
        self._writers = [Client(endpoints, i % len(endpoints)) for i in range(WRITERS)]
        self._readers = [Client(endpoints, i % len(endpoints)) for i in range(READERS)]
        first = self._writers[0].call("/v3/kv/put", {"key": b64("load/"), "value": b64("0")})
        self._next_revision = int(first["header"]["revision"]) + 1
        self._writers[0].calls = 0  # that one is not watched
        self._threads = [threading.Thread(target=self._write, args=(i, client)) for i, client in enumerate(self._writers)]
        self._threads += [threading.Thread(target=self._read, args=(client,)) for client in self._readers]
        self._watcher = threading.Thread(target=self._watch, daemon=True)
        for thread in [*self._threads, self._watcher]:
            thread.start()

    def _write(self, number: int, client: Client) -> None:
        for i in itertools.count():
            if self._over.is_set():
                return
            answer = client.call("/v3/kv/put", {"key": b64(f"load/{number}"), "value": b64(str(i))})
            self._written[int(answer["header"]["revision"])] = time.monotonic()

    def _read(self, client: Client) -> None:
        while not self._over.is_set():
            client.call("/v3/kv/range", {"key": b64("load/0")})

    def _watch(self) -> None:
        """One watch that goes on at another member where the last one ended."""
        for endpoint in itertools.cycle(self._endpoints):
            connection = http.client.HTTPConnection(endpoint, timeout=CALL_TIMEOUT_S)
            with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
                connection.request("POST", "/v3/watch", json.dumps({"create_request": {
                    "key": b64("load/"), "range_end": b64("load0"), "start_revision": str(self._next_revision)}}))
                for line in connection.getresponse():
                    answer = json.loads(line)
                    if "error" in answer:  # of a member that ends
                        break
                    for event in answer["result"].get("events", []):
                        revision = int(event["kv"]["mod_revision"])
                        if revision < self._next_revision:
                            raise AssertionError(f"revision {revision} came again")
                        self._seen[revision] = time.monotonic()
                        self._next_revision = revision + 1
            connection.close()
            time.sleep(0.005)

    def stop(self) -> tuple[list[int], list[float], int]:
        """Numbers of writes, reads and events; the longest pause of each; events that did not come."""
        self._over.set()
        for thread in self._threads:
            thread.join()
        with contextlib.suppress(TimeoutError):
            cluster.wait_for(lambda: self._next_revision > max(self._written), "the last event", GIVE_UP_S)
        pauses = [max(client.longest_s for client in clients) for clients in (self._writers, self._readers)]
        pauses.append(max(seen - self._written.get(revision, seen) for revision, seen in self._seen.items()))
        counts = [sum(client.calls for client in clients) for clients in (self._writers, self._readers)]
        return [*counts, len(self._seen)], pauses, len(self._written.keys() - self._seen.keys())


def roll(members: cluster.EtcdCluster, what: str, program: pathlib.Path) -> int:
    """One member after the other goes on as `program`, on the directory that it has. How many events were missed."""
    load = Load(members.endpoints)
    time.sleep(SETTLE_S)
    for member in members.members:
        member.stop()
        member.argv[0] = str(program)
        member.start()
        time.sleep(SETTLE_S)
    counts, pauses, missed = load.stop()
    print(f"{what:22}" + "".join(f"{each:9}" for each in counts) + "".join(f"{each * 1000:9.0f}" for each in pauses) +
          (f"   {missed} events MISSED" if missed else ""), flush=True)
    return missed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--etcd", default=cluster.ETCD_37)
    parser.add_argument("--member", default=cluster.OURS, help="gatehouse-member")
    options = parser.parse_args()
    etcd, ours = cluster.server_binary(options.etcd), cluster.server_binary(options.member)
    with cluster.EtcdCluster(3, kind=str(etcd)) as members:
        print(f"{'':22}{'what clients did':^27}{'longest pause, ms':^27}")
        print(f"{'three members':22}" + "".join(f"{each:>9}" for each in ("writes", "reads", "events") * 2), flush=True)
        return 1 if sum([roll(members, "etcd restarted", etcd), roll(members, "etcd to Gatehouse", ours),
                         roll(members, "Gatehouse restarted", ours), roll(members, "Gatehouse to etcd", etcd)]) else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"etcd or gatehouse-member is not there: {missing}", file=sys.stderr)
        sys.exit(cluster.SKIPPED)
