"""A client with several watchers on one stream. It pauses, disconnects and resumes, and records what each watcher receives."""

import collections
import dataclasses
import itertools
import queue
import random
import threading
import zlib

import grpc

from tests.e2e.watch_contract import RESUME_RULES, Event, Response, Transcript
from tests.lib.etcd_grpc import WATCH, WatchAnswer, message

# Without the probe, gRPC keeps a small window, so a paused client's backlog stays at the server.
CHANNEL_OPTIONS = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0),
                   ("grpc.max_receive_message_length", -1), ("grpc.initial_reconnect_backoff_ms", 100),
                   ("grpc.max_reconnect_backoff_ms", 100)]
BACKLOG_BYTES = 200_000
NO_DELETE_FILTER = 1
_unique_ids = itertools.count(1_000_000)


def prefix_end(prefix: bytes) -> bytes:
    return prefix[:-1] + bytes([prefix[-1] + 1])


@dataclasses.dataclass(eq=False)
class Watcher:
    transcript: Transcript
    canceled: bool = False
    created: int = 0  # the revision of the last `created` response
    answered: int = 0  # the revision of the last answer to a progress request


class StreamClient:
    """Reads on a thread of its own. With `unique_ids`, it chooses watch IDs that identify it on a proxy's debug page.

    etcd's `created` response can overtake progress answers that do not cover the new watcher. `at_etcd` ignores those.
    """

    def __init__(self, endpoint: str, token: dict[str, str], rule: str, unique_ids: bool, seed: int, at_etcd: bool) -> None:
        self.rule, self.unique_ids = rule, unique_ids
        self.watchers: list[Watcher] = []  # including canceled ones
        self.counts: collections.Counter[str] = collections.Counter()
        self.cutting = False  # whether it disconnects after random responses
        self.reading = threading.Event()
        self.reading.set()
        self.failure: Exception | None = None
        self._endpoint, self._token, self._random = endpoint, token, random.Random(seed)
        self._at_etcd = at_etcd
        self._closed = False
        self._lock = threading.Lock()
        self._connect()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def add(self, transcript: Transcript) -> None:
        with self._lock:
            self.watchers.append(Watcher(transcript))
            self._pending.append(self.watchers[-1])
            if len(self._pending) == 1:
                self._create_next()

    def cancel(self, watcher: Watcher) -> None:
        with self._lock:
            watcher.canceled = True
            for watch_id, each in self._created.items():
                if each is watcher:
                    self._requests.put(message(f2=message(f1=watch_id)))

    def request_progress(self) -> None:
        with self._lock:
            self.counts["progress requests"] += 1
            self._requests.put(message(f3=b""))

    def active(self) -> list[Watcher]:
        return [watcher for watcher in self.watchers if not watcher.canceled]

    def ids(self) -> list[int]:
        with self._lock:
            return list(self._created)

    def close(self) -> None:
        with self._lock:
            self._closed = True
            self._call.cancel()
        self.reading.set()
        self._thread.join()

    def _connect(self) -> None:
        self._requests: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        self._created: dict[int, Watcher] = {}
        self._fragments: list[WatchAnswer] = []
        self._pending = self.active()
        self._channel = grpc.insecure_channel(self._endpoint, options=CHANNEL_OPTIONS)
        self._call = self._channel.stream_stream(WATCH)(iter(self._requests.get, None), metadata=list(self._token.items()),
                                                        wait_for_ready=True)
        self._create_next()

    def _create_next(self) -> None:
        """Both libraries create one watcher at a time. Node's always asks for periodic progress, and never for fragments."""
        if not self._pending:
            return
        transcript, node = self._pending[0].transcript, self.rule == "Node"
        start = RESUME_RULES[self.rule](transcript.responses[-1]) if transcript.responses else transcript.start
        notify, previous, fragment = (self._random.random() < 0.5 for _ in range(3))
        self._requests.put(message(f1=message(
            f1=transcript.prefix, f2=prefix_end(transcript.prefix), f3=start, f4=node or notify,
            f5=NO_DELETE_FILTER if transcript.puts_only else None, f6=previous,
            f7=next(_unique_ids) if self.unique_ids else 0, f8=fragment and not node)))

    def _run(self) -> None:
        while True:
            try:
                self._read()
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.UNAVAILABLE:
                    self.counts["streams ended by the server"] += 1
                elif not self._closed:
                    self.failure = error
            except (AssertionError, KeyError) as error:
                self.failure = error
            with self._lock:
                self._call.cancel()
                self._requests.put(None)
                self._channel.close()
                if self._closed or self.failure:
                    return
                self._connect()

    def _read(self) -> None:
        """Returns when the client is to be cut off."""
        for data in self._call:
            answer = WatchAnswer(data)
            with self._lock:
                self._receive(answer)
            if not answer.created and not answer.canceled and self._cut_after(answer, len(data)):
                return
            self.reading.wait()
        raise AssertionError("the stream ended without an error")

    def _cut_after(self, answer: WatchAnswer, size: int) -> bool:
        if not answer.events:
            kind, probability = "notifications", 0.03
        elif size > BACKLOG_BYTES:
            kind, probability = "large responses", 0.1
        else:
            kind, probability = "small responses", 0.008
        self.counts[kind] += 1
        cut = self.cutting and self._random.random() < probability
        self.counts[f"cuts after {kind}"] += cut
        return cut

    def _receive(self, answer: WatchAnswer) -> None:
        if self._fragments:
            assert answer.events and answer.watch_id == self._fragments[0].watch_id, "a response between fragments"
        if answer.created:
            self._on_created(answer)
        elif answer.watch_id == -1:
            self.counts["progress answers"] += 1
            for watcher in self._created.values():
                if not watcher.canceled and not (self._at_etcd and answer.revision <= watcher.created):
                    watcher.transcript.responses.append(Response(answer.revision))
                    watcher.answered = answer.revision
        elif answer.canceled:
            # The entry stays, because etcd can send events after this response.
            assert self._created[answer.watch_id].canceled, f"canceled: {answer.reason!r}, compacted {answer.compact_revision}"
        elif answer.fragment:
            self.counts["fragments"] += 1
            self._fragments.append(answer)
        else:
            assert answer.watch_id in self._created, f"a response for unknown watcher {answer.watch_id}"
            parts, self._fragments = [*self._fragments, answer], []
            events = [Event(pair.mod_revision, pair.key, None if deleted else zlib.crc32(pair.value))
                      for part in parts for deleted, pair, _ in part.events]
            self.counts["notifications of one watcher"] += not events
            if not (watcher := self._created[answer.watch_id]).canceled:
                watcher.transcript.responses.append(Response(answer.revision, events))

    def _on_created(self, answer: WatchAnswer) -> None:
        assert not answer.canceled, f"a watcher was refused: {answer.reason}"
        assert self._pending and answer.watch_id not in self._created, f"unexpected creation of watcher {answer.watch_id}"
        watcher = self._created[answer.watch_id] = self._pending.pop(0)
        watcher.created = answer.revision
        watcher.transcript.start = watcher.transcript.start or answer.revision + 1
        if watcher.canceled:
            self._requests.put(message(f2=message(f1=answer.watch_id)))
        self._create_next()
