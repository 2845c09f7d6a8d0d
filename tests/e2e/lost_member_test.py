#!/usr/bin/env tests/python
"""A proxy without clients logs why it cannot reach a member."""

from tests.e2e import support
from tests.e2e.auth_support import AuthCase


class LostMember(AuthCase):
    def test_a_member_that_crashes_or_is_already_down(self) -> None:
        member = self.users(enabled=False).member
        connected = self.proxy([member.endpoint])
        self.assertEqual(support.get(connected.port, "a")[0], 200)
        self.assertNotIn("to a member", connected.log())
        member.kill()
        for proxy in (connected, self.serving(support.PROXY, f"--endpoints={member.endpoint}", "--listen-addr=127.0.0.1:0")):
            self.assertRegex(self.assert_logs(proxy, "cannot connect to a member"), rf'{member.endpoint}.*"error":"[^"]')


if __name__ == "__main__":
    support.main()
