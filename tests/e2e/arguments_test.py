#!/usr/bin/env tests/python
"""gatehousectl refuses a command line of which it would ignore a part, before it connects or writes a file."""

import os
import re
import socket
import subprocess
from collections.abc import Iterator

from tests.e2e import support
from tests.lib.cluster import GATEHOUSECTL

# These take any number of words.
OPEN_ENDED = {"lock", "help", "service forget", "cert inspect", "cert renew", "cert revoke"}
COMPLAINT = r"argument|arg\(s\)|unknown command|member ID|data directory|--host|auth init|at most one"


class Arguments(support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.work = self.scratch()
        self.server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.server.setblocking(False)
        self.address = f"127.0.0.1:{self.server.getsockname()[1]}"

    def tool(self, line: str, stdin: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        proxy = [f"--proxy={self.address}"] if line.startswith("service ") else []
        return subprocess.run([os.path.abspath(GATEHOUSECTL), *line.split(), *proxy], env={"ETCDCTL_ENDPOINTS": self.address, **variables},
                              input=stdin, cwd=self.work, capture_output=True, text=True, timeout=60, check=False)

    def refusal(self, line: str, stdin: str = "", **variables: str) -> str:
        done = self.tool(line, stdin, **variables)
        self.assertNotEqual(done.returncode, 0, line)
        self.assertRaises(BlockingIOError, self.server.accept)
        self.assertEqual(list(self.work.iterdir()), [])
        return done.stderr

    def commands(self) -> Iterator[str]:
        pages = self.scratch()
        self.tool(f"man {pages}")
        for page in sorted(pages.iterdir()):
            synopsis = re.search(r"^\.SH SYNOPSIS\n\\fBgatehousectl(.*?)\\fR", page.read_text(), re.MULTILINE)
            assert synopsis, page
            yield synopsis[1].replace("\\-", "-").strip()

    def test_no_command_ignores_an_extra_word(self) -> None:
        commands = set(self.commands())
        self.assertLessEqual(OPEN_ENDED | {"put", "role grant-permission", "snapshot"}, commands)
        for command in commands - OPEN_ENDED:
            with self.subTest(command):
                error = self.refusal(f"{command} 1 read hunter2 hunter2 hunter2")
                self.assertRegex(error, COMPLAINT)
                self.assertNotIn("hunter2", error)

    def test_the_refusal_names_the_part(self) -> None:
        for line, named in {
            "put k hello world": "argument 3", "get a b c": "argument 3", "defrag 127.0.0.1:1": "argument 1", "lease list 7": "argument 1",
            "role grant-permission r read a b c": "argument 5", "role revoke-permission r a b c": "argument 4",
            "downgrade cancel 3.6": "argument 1", "watch a echo hi": "argument 3", "watch -i a": "argument 1",
            "snapshot svae f.db": "argument 2\n\nDid you mean this?\n\tsave", "auth enabel": "\tenable",
            "defrag --data-dir d --cluster": "--cluster", "user add u --no-password --new-user-password p": "--no-password",
            "service add a --check=grpc:50051": "--check-address", "service add a --check=none --check-port=1": "--check-port",
            "del --prefix /a/*": "not a pattern", "role grant-permission r read /a/* --prefix": "not a pattern",
            "make-mirror --prefix /a/* 127.0.0.1:1": "not a pattern", "export /a/* f": "not a pattern",
            "rollback k --to-revision 1 --yes": "--if-unchanged-since", "import f --prune --yes": "--if-unchanged-since",
        }.items():
            with self.subTest(line):
                self.assertIn(named, self.refusal(line))

    def test_an_empty_password(self) -> None:
        for line in ("user add u:", "user add u --new-user-password=", "user add u:p --new-user-password="):
            self.assertRegex(self.refusal(line), "empty password.*--no-password")
        for line in ("user add u", "user add u --interactive=false", "user passwd root", "user passwd root --interactive=false"):
            for text in ("", "\n", "\ufeff\r\n", "\nsecond line\n"):
                with self.subTest(line=line, text=text):
                    self.assertIn("empty password", self.refusal(line, text))

    def test_a_transaction_with_an_empty_line_too_many(self) -> None:
        self.assertIn('"put b 2"', self.refusal("txn", "\nput a 1\n\n\nput b 2\n\n"))

    def test_an_invalid_variable(self) -> None:
        self.assertRegex(self.refusal("get a", ETCDCTL_COMMAND_TIMEOUT="30"), "ETCDCTL_COMMAND_TIMEOUT: .*missing unit")

    def test_misspelled_endpoints_do_not_fall_back_to_the_default(self) -> None:
        # Without the refusal, the missing file would still stop the command before it connects.
        line = "get a --cacert=missing"
        self.assertIn("variable ETCDCTL_ENDPOINT;", self.refusal(line, ETCDCTL_ENDPOINTS="", ETCDCTL_ENDPOINT=self.address))
        self.assertIn("open missing", self.refusal(line, ETCDCTL_ENDPOINT=self.address))


if __name__ == "__main__":
    support.main()
