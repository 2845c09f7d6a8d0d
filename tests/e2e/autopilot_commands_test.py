"""gatehousectl autopilot with authentication, an audit log and a proxy."""

from tests.e2e import support
from tests.e2e.audit_test import logged
from tests.e2e.usage_support import UsageCase, tool


class Commands(UsageCase):
    def test_only_root_changes_the_autopilot(self) -> None:
        member_log, proxy_log = self.scratch() / "member.log", self.scratch() / "proxy.log"
        users = self.users("--autopilot", f"--audit-log={member_log}")
        proxy = self.proxy(users.etcd.endpoints, f"--audit-log={proxy_log}")
        for server, log in ((users.member, member_log), (proxy, proxy_log)):
            self.assertEqual(tool(server.endpoint, "autopilot", "status", user=None)[0], 1)
            for word, before, after in (("pause", "active", "paused"), ("resume", "paused", "active")):
                self.assertIn("permission denied", tool(server.endpoint, "autopilot", word, user="app")[2])
                self.assertIn(f"Autopilot: {before}", tool(server.endpoint, "autopilot", "status", user="app")[1])
                self.assertEqual(self.report(server, "autopilot", word)["paused"], after == "paused")
                logged(log, method=f"Autopilot/{word.title()}", user="app", result="PermissionDenied")
                logged(log, method=f"Autopilot/{word.title()}", user="root", result="OK")

    def test_a_member_without_the_autopilot_says_so(self) -> None:
        code, _, err = tool(self.users().member.endpoint, "autopilot", "pause")
        self.assertEqual(code, 1)
        self.assertIn("runs without --autopilot", err)


if __name__ == "__main__":
    support.main()
