"""The watch contract: a client that is cut off after any events or progress notification, and resumes, gets every event once.

The rules for resuming are those of etcd's Go client 3.7 (serveSubstream) and of Node's etcd3 1.1 (updateRevision). Neither is
applied to `created` responses, after which Go can repeat a revision and Node can skip its backlog, with etcd too.
"""

import bisect
import dataclasses
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple


class Event(NamedTuple):
    revision: int
    key: bytes
    checksum: int | None  # of the value; None for a deletion


class Response(NamedTuple):
    """Events, with their fragments joined, or a progress notification."""

    header: int
    events: Sequence[Event] = ()


RESUME_RULES: dict[str, Callable[[Response], int]] = {
    "Go": lambda response: (response.events[-1].revision if response.events else response.header) + 1,
    "Node": lambda response: response.header + 1,
}


@dataclasses.dataclass
class Transcript:
    """What one watcher received, on all of its successive streams."""

    prefix: bytes
    start: int  # 0 until the server has chosen it
    puts_only: bool = False
    responses: list[Response] = dataclasses.field(default_factory=list)

    def violations(self, history: Sequence[Event]) -> Iterator[tuple[str, str]]:
        """Checks every prefix of the transcript against all changes of the cluster. Yields (kind, details)."""
        matching = [event for event in history
                    if event.key.startswith(self.prefix) and not (self.puts_only and event.checksum is None)]
        revisions = [event.revision for event in matching]
        position = bisect.bisect_left(revisions, self.start)
        for number, response in enumerate(self.responses):
            where = f"{self.prefix.decode()} from {self.start}, response {number} with header {response.header}"
            for event in response.events:
                if [event] != (due := matching[position:position + 1]):
                    yield "wrong event", f"{where}: {event} instead of {due}"
                    return
                position += 1
            for client, rule in RESUME_RULES.items():
                resumed = bisect.bisect_left(revisions, rule(response))
                if resumed != position:
                    effect = "loses" if resumed > position else "repeats"
                    yield (f"{client} {effect} events if cut after {'events' if response.events else 'a notification'}",
                           f"{where}: {abs(resumed - position)} from revision {revisions[min(resumed, position)]}")
