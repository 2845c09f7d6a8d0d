#!/usr/bin/env python3
"""The manual quotes only messages that the servers have, and docs/reference/messages.md has every one that needs an operator.

The messages are read from the sources. For a new one, quote its beginning in the first column of a table in
docs/reference/messages.md, or add it to NO_ENTRY under the reason why it needs none.
"""

import errno
import os
import pathlib
import re
import unittest
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1]

# Whole texts. "…" stands between the literals of a message that is put together.
NO_ENTRY = {
    "It confirms what an operator did, or reports a recovery": [
        "changed the log level",
        "there is no --config-file to read again",
        "the operator has accepted this copy of the data; the member votes again",
        "the data files are back in place; accepting writes again",
        "repaired the write-ahead log",
        "the collector accepted the spans with a warning",
    ],
    "The program retries or continues by itself, and a lasting cause has its own message": [
        "cannot read the autopilot's state; taking it from the other members",
        "cannot tell whether the data directory is a copy; assuming that it is",
        "the history is unknown until the other members confirm it",
        "cannot continue backup generation",
        "cannot fetch hash from remote peer",
        "found different compact revision values from remote peer",
        "the corruption check failed",
        "hashes differ; verifying checksums",
        "failed auto compaction",
        "failed to revoke an expired lease",
        "failed to update cluster version",
        "failed to raise alarm",
        "dropped a snapshot: too many transfers in progress",
        "nothing to take a snapshot of yet",
        "this snapshot is already being received",
        "looking for the cluster",
        "lock …: being made",
        "lost the connection to a member",
        "gatehouse-proxy: the stream moves to another connection",
        "the lease of this host's services has expired; registering them again",
        "the lease of this proxy's registration has expired; registering again",
        "this host's services stay registered until their lease expires",
        "this proxy's registration stays until its lease expires",
        "another host has the same short name; registering under the full name",
    ],
    "It accompanies a message that is listed, or is part of one": [
        "acknowledged entries are missing from the log",
        "transferring leadership because the local disk is low on space",
        "transferring leadership because the database is damaged",
        " is damaged",
        "raft: ",
        "raft: … from …: ",
        "membership change: ",
        "no endpoint was contacted",
        "malformed response",
        "bucket …, row …: ",
        'bucket "…", row "…": ',
    ],
    "A server cannot reach it; gatehousectl shares the code": [
        ": has no checksums, or too much damage to locate",
        ": a write-ahead log already exists",
    ],
}

LOG = (r"\bLOG_(?:WARN|ERROR|FATAL|PANIC)\w*\([^,]+,|"
       r"(?:\bwrite\(|\bGATEHOUSE_LOG\([^,]+,)\s*[\w:]*Level::k(?:Warn|Error|Fatal|Panic),(?:\s*\{.*?\},)?")

# Other places where messages are made: a pattern for the file, and one for the code in front of the text.
PLACES = [
    # Refusals over data or state.
    (r"member/(?!api/|backup/)|common/env/",
     r"StatusCode::k(?:DataLoss|FailedPrecondition),|\b(?:failed_precondition|data_loss)\("),
    (r"member/(bootstrap|wal|snap)/|member/replica/storage",
     r"StatusCode::k\w+,|\.code\(\),|\b(?:invalid_argument|not_found|unavailable|internal_error|foreign_database)\("),
    (r"member/autopilot/", r"Step::k(?:Wait|GiveUp),|\b(?:blocked|wait)\("),
    # Texts that reach the log through a variable.
    (r"(member|proxy)/options/|common/(config|tls)/", r"\b(?:warnings|not_effective|told)(?:\.|->)\w+_back\(|\bwarn\("),
    (r"member/history/conditions", r"string_view k\w+ =|\{\$\d+,(?=\s*\$\d+\},)"),
    (r"proxy/limits/", r"\btell\(client, address,"),
    (r"proxy/mirror/", r"\bdrop_copy\("),
    (r"common/httpio/connection_log", r"\brejected_\("),
]

# The log statements whose text is a variable. PLACES must find the texts of a new one.
VARIABLES = {
    "common/httpio/connection_log.h": ["rejected_"],
    "member/history/participant.cc": ["headline", "headline"],
    "member/listeners.cc": ["warning"],
    "member/main.cc": ["warning", "line"],
    "member/options/options.cc": ["warning"],
    "proxy/limits/client_limits.cc": ["what"],
    "proxy/main.cc": ["warning"],
    "proxy/mirror/feed.cc": ["why"],
    "proxy/node.cc": ["warning"],
    "proxy/reload.cc": ["warning"],
    "proxy/settings.cc": ["warning"],
}

STRING = r'"((?:[^"\\\n]|\\.)*)"'
TOKEN = re.compile(rf"""//.*|/\*(?s:.*?)\*/|R"(\w*)\((?s:.*?)\)\1"|'(?:[^'\\]|\\.)'|\#define(?:.*\\\n)*.*|(?:{STRING}\s*)+""")


class Source:
    """A C++ file. `code` has no comments or macro definitions, and $N in place of `literals[N]`."""

    def __init__(self, path: str, text: str) -> None:
        self.path = path
        self.literals: list[str] = []
        self.code = TOKEN.sub(self._replace, text)

    def _replace(self, token: re.Match[str]) -> str:
        if not token[0].startswith('"'):
            return ""
        self.literals.append("".join(re.findall(STRING, token[0])).replace('\\"', '"'))
        return f"${len(self.literals) - 1}"

    def expressions_after(self, pattern: str) -> Iterator[str]:
        for match in re.finditer(pattern, self.code):
            end, depth = match.end(), 0
            while depth > 0 or self.code[end] not in ",;)}":
                depth += (self.code[end] in "({") - (self.code[end] in ")}")
                end += 1
            yield self.code[match.end():end].strip()

    def literals_in(self, expression: str) -> list[str]:
        return [self.literals[int(number)] for number in re.findall(r"\$(\d+)", expression)]


class Message(NamedTuple):
    path: str
    text: str
    logged: bool = False

    def is_quoted(self, quotes: list[str]) -> bool:
        """Other messages can begin with a name or a path, so any part of them counts."""
        return any(self.text.startswith(quote) if self.logged else quote in self.text and " " in quote for quote in quotes)


def messages_of(source: Source) -> Iterator[Message]:
    for expression in source.expressions_after(LOG):
        yield from (Message(source.path, text, logged=True) for text in source.literals_in(expression))
    patterns = [pattern for files, pattern in PLACES if re.match(files, source.path)]
    # Errors for clients that etcd does not have.
    patterns += [rf"(?=\${number}\b)" for number, text in enumerate(source.literals) if re.match(r"gatehouse(-proxy)?: \w", text)]
    for pattern in patterns:
        for expression in source.expressions_after(pattern):
            text = "…".join(source.literals_in(expression))
            if re.search("[a-z]", text):
                yield Message(source.path, text)


def quotes_of(page: str) -> list[str]:
    """The code spans in the first column of the tables of messages and symptoms."""
    tables = re.findall(r"(?m)^\| (?:Message|Symptom) \|.*\n((?:\|.*\n)+)", (ROOT / "docs" / page).read_text("utf-8"))
    return [quote for row in "".join(tables).splitlines() for quote in re.findall(r"`([^`]+)`", row.split("|")[1])]


SOURCES = [Source(file.relative_to(ROOT).as_posix(), file.read_text("utf-8")) for top in ("common", "etcd", "member", "proxy")
           for file in sorted((ROOT / top).rglob("*")) if file.suffix in (".cc", ".h") and file.parent.name != "sim"]
QUOTES = quotes_of("reference/messages.md")


def without_entry(sources: list[Source]) -> list[Message]:
    return [message for source in sources for message in messages_of(source) if not message.is_quoted(QUOTES)]


class Messages(unittest.TestCase):
    maxDiff = None

    def test_every_quoted_message_exists(self) -> None:
        texts = "\n".join(text for source in SOURCES for text in source.literals)
        system_errors = {os.strerror(number).lower() for number in errno.errorcode}
        for page in ("reference/messages.md", "recovery.md"):
            quotes = quotes_of(page)
            self.assertTrue(quotes, page)
            self.assertEqual([quote for quote in quotes if quote not in texts and quote.lower() not in system_errors], [], page)

    def test_every_message_has_an_entry_or_a_reason_to_have_none(self) -> None:
        exempt = {text for texts in NO_ENTRY.values() for text in texts}
        missing = without_entry(SOURCES)
        self.assertEqual([f"{each.path}: {each.text}" for each in missing if each.text not in exempt], [], __doc__)
        self.assertEqual(exempt - {each.text for each in missing}, set(), "remove these from NO_ENTRY")

    def test_every_cause_has_an_entry(self) -> None:
        causes = {text for source in SOURCES if source.path in ("member/history/conditions.cc", "etcd/condition.h")
                  for text in source.literals if re.fullmatch("[a-z_]+", text)}
        self.assertIn("unconfirmed_copy", causes)
        self.assertEqual(causes - set(QUOTES), set())

    def test_no_message_escapes_the_search(self) -> None:
        variables = {source.path: [each for each in source.expressions_after(LOG) if "$" not in each] for source in SOURCES}
        self.assertEqual({path: names for path, names in variables.items() if names}, VARIABLES)
        for files, pattern in PLACES:
            self.assertTrue(any("$" in each for source in SOURCES if re.match(files, source.path)
                                for each in source.expressions_after(pattern)), f"{pattern} finds no text in {files}")

    def test_new_messages_are_noticed(self) -> None:
        source = Source("member/replica/new.cc", """
            // LOG_WARN(logger, "a comment");
            LOG_INFO(logger, "routine", {"quote", '"'});
            LOG_WARN(logger, "backup failed", {"error", "a field"});
            LOG_WARN_LIMITED(link.shared().logger, "a second backup "
                                                   "failed");
            LOG_ERROR(logger, hot ? "too hot" : "too cold");
            return Status(StatusCode::kDataLoss, join(a, b) + " has " + count + " holes");""")
        self.assertEqual([each.text for each in without_entry([source])],
                         ["a second backup failed", "too hot", "too cold", " has … holes"])


if __name__ == "__main__":
    unittest.main()
