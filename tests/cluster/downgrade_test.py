#!/usr/bin/env tests/python
"""A cluster goes back to etcd 3.6 as one of etcd does: its version is lowered first, then one member after the other goes on as
the older release, on its directory."""

import json
import pathlib
import unittest
from collections.abc import Iterable

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, Case
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest


class Downgrade(Case):
    def ask(self, member: cluster.Member, action: str, version: str = "") -> str:
        """The answer, or the error's text."""
        rest = Rest(member)
        try:
            return rest("/v3/maintenance/downgrade", {"action": action, "version": version})["version"]
        except AssertionError as refused:
            _, _, text = refused.args[0]
            return json.loads(text)["message"]
        finally:
            rest.close()

    def wait_for_version(self, members: Iterable[cluster.Member], version: str) -> None:
        """Of the cluster, and of each member's storage."""
        def has_come() -> bool:
            states = [self.state(member) for member in members]
            pages = [cluster.http_get(int(member.endpoint.rsplit(":", 1)[1]), "/version")[1] for member in members]
            return all(state.get("storageVersion") == version for state in states) and all(
                json.loads(page)["etcdcluster"] == version for page in pages)
        wait_for(has_come, f"the cluster to be of {version}")

    def state(self, member: cluster.Member) -> dict:
        rest = Rest(member)
        try:
            return rest("/v3/maintenance/status", {})
        finally:
            rest.close()

    def older(self) -> pathlib.Path:
        try:
            return cluster.server_binary(cluster.ETCD_36)
        except cluster.NotHere as missing:
            raise unittest.SkipTest(str(missing)) from missing

    def test_what_is_asked_for_is_checked(self) -> None:
        member = self.members(1)[0]
        self.wait_for_version([member], "3.7.0")
        for action in ("VALIDATE", "ENABLE"):
            for version, text in (("", "wrong downgrade target version format"), ("3.5", "invalid downgrade target version"),
                                  ("3.7.0", "invalid downgrade target version")):
                self.assertIn(text, self.ask(member, action, version))
        self.assertEqual(self.ask(member, "VALIDATE", "3.6"), "3.7.0")
        self.assertEqual(self.state(member)["storageVersion"], "3.7.0")
        self.assertEqual(self.ask(member, "ENABLE", "3.6"), "3.7.0")
        self.wait_for_version([member], "3.6.0")
        self.assertEqual(self.state(member)["downgradeInfo"], {"enabled": True, "targetVersion": "3.6.0"})
        self.assertIn("invalid downgrade target version", self.ask(member, "ENABLE", "3.6"))
        self.assertIn("has a downgrade job in progress", self.ask(member, "VALIDATE", "3.5"))
        member.kill()
        member.start()
        self.assertEqual(self.ask(member, "CANCEL"), "3.6.0")
        self.wait_for_version([member], "3.7.0")

    def test_members_of_etcd_36_take_over(self) -> None:
        """From a cluster of ours, and from one with etcd 3.7, whoever leads."""
        older = self.older()
        for kinds in ([MEMBER_BINARY()] * 3, [support.stock_37(), MEMBER_BINARY(), support.stock_37()]):
            members = self.members_of(kinds)
            support.put_many(members[0], 100)
            self.wait_for_version(members.members, "3.7.0")
            members.make_leader(members[1])
            self.ask(members[2], "ENABLE", "3.6")
            self.wait_for_version(members.members, "3.6.0")
            for member in members:
                member.stop()
                member.argv[0] = older
                member.start()
                support.put_many(member, 20)
                members.assert_same()
            # The last of them to lead ends it.
            wait_for(lambda m=members: not self.state(m[0]).get("downgradeInfo", {}).get("enabled"), "the downgrade to be over")
            # And up again.
            for member in members:
                member.stop()
                member.argv[0] = MEMBER_BINARY()
                member.start()
            self.wait_for_version(members.members, "3.7.0")
            members.assert_same()


if __name__ == "__main__":
    support.main()
