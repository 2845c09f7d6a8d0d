"""Runs a client library in a process of its own, and reports what it gives to the application.

A driver reads one JSON request per line, {"id", "op", "endpoint", arguments...}, and runs them concurrently, with one client
per endpoint. A request ends with the line {"id", "result"} or {"id", "error"}. Streams first send {"id", "started"} and any
number of {"id", "event"}. Drivers set no deadlines, which would turn a hang into an error. With the endpoint
USER:PASSWORD@HOST:PORT, the client logs in.

    op      arguments               result
    list    prefix, [limit]         ANSWER
    txn     prefixes, [key, value]  ANSWER of a transaction that puts the key, if given, and lists each prefix
    delete  prefix                  ANSWER with the previous values
    watch   prefix                  a stream of [ENTRY, previous ENTRY or null]
    lease   key, ttl                puts the key on a new lease and keeps that alive; a stream of the renewed TTLs
    lock    key, lease              true once the lock is held. The lease ID is a string. A lock that polls sends "started"
    unlock  lease                   true
    close                           true

    ANSWER = {"revision", "lists": [{"count", "kvs": [ENTRY...]}...]}
    ENTRY  = [key, modification revision, CRC-32 of the value]

The Go driver also runs whole workloads (workloads.py), slow links (link.py), and a heavy client or its bystanders (neighborhood.py).
"""

import itertools
import json
import os
import pathlib
import subprocess
import threading

from tests.lib import cluster

HANG_S = 60


class CallError(Exception):
    """The library reported an error to the application."""


class Call:
    def __init__(self, op):
        self.op = op
        self.started = False
        self.events = []
        self.done = threading.Event()
        self._last_reply = {}

    def receive(self, reply):
        if "started" in reply:
            self.started = True
        elif "event" in reply:
            self.events.append(reply["event"])
        else:
            self._last_reply = reply
            self.done.set()

    def result(self, hang_s=HANG_S):
        assert self.done.wait(hang_s), f"{self.op} hangs: no answer and no error in {hang_s} s"
        if "error" in self._last_reply:
            raise CallError(f"{self.op}: {self._last_reply['error']}")
        assert "result" in self._last_reply, "the driver exited"
        return self._last_reply["result"]

    def continues_until(self, condition, what):
        """Waits for a condition. The call must not end before that."""
        cluster.wait_for(lambda: condition() or self.done.is_set(), what, HANG_S)
        if not condition():
            self.result()
            raise AssertionError(f"{self.op} succeeded while the test waited for {what}")


class Driver:
    """Installs and starts a driver; a context manager. Raises cluster.NotHere. Any thread may make calls."""

    def __init__(self, language, directory):
        self.language = language
        installed = subprocess.run([pathlib.Path(__file__).resolve().with_name("install_driver"), language],
                                   stdout=subprocess.PIPE, text=True, check=False)
        if installed.returncode == cluster.SKIPPED:
            raise cluster.NotHere(f"the {language} client cannot be installed")
        installed.check_returncode()
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        directory.mkdir(parents=True, exist_ok=True)
        with open(directory / f"{language}.log", "wb") as log:
            self._process = subprocess.Popen([*cluster.DIE_WITH_PARENT, *installed.stdout.splitlines()], env=environment,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8")
        self._calls, self._ids, self._input = {}, itertools.count(), threading.Lock()
        threading.Thread(target=self._read, daemon=True).start()

    def call(self, endpoint, op, **arguments):
        with self._input:
            number = next(self._ids)
            call = self._calls[number] = Call(op)
            print(json.dumps({"id": number, "op": op, "endpoint": endpoint, **arguments}), file=self._process.stdin, flush=True)
        return call

    def _read(self):
        for reply in map(json.loads, self._process.stdout):
            if call := self._calls.get(reply["id"]):
                call.receive(reply)
                if call.done.is_set():
                    del self._calls[reply["id"]]
        for call in list(self._calls.values()):
            call.done.set()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self._process.kill()
        self._process.wait()
