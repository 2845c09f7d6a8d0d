#!/usr/bin/env tests/python
"""The changes of auth_changes_test.py behind a proxy with default flags, whose mirrors borrow their readers' credentials."""

from tests.e2e import auth_changes_test, support
from tests.lib import mirrors


class DefaultFlags(auth_changes_test.Changes):
    CONFIGURED = False

    def start_proxy(self):
        self.front = self.proxy([self.relay.endpoint])

    def await_mirror(self):
        mirrors.attract(self.client(self.front.endpoint, self.admin.login("app")), auth_changes_test.MIRRORED)


if __name__ == "__main__":
    support.main()
