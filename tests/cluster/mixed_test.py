#!/usr/bin/env tests/python
"""Members of ours and of stock etcd in one cluster, each kind leading and each kind lagging."""

import json

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, SHORT_LOG, Case
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest


class Mixed(Case):
    def test_with_etcd_37(self):
        ours, stock = MEMBER_BINARY(), support.stock_37()
        members = self.members_of([ours, stock, ours], SHORT_LOG)
        for i, leader in enumerate(members):
            members.make_leader(leader)
            lagging = members[(i + 1) % 3]
            lagging.kill()
            support.put_many(leader, 400)
            lagging.start()
            wait_for(lambda: "applied snapshot" in lagging.log(), f"{lagging.name} to take a snapshot")
            lease = self.ctl(lagging, "lease", "grant", "60").split()[1]
            for member in members:
                self.assertIn("keepalived", self.ctl(member, "lease", "keep-alive", "--once", lease))
            members.assert_same()

    def test_one_page_shows_all(self):
        """A member's /ui/members has the state of all, etcd's among them; a proxy's, too, whatever is behind it."""
        ours, stock = MEMBER_BINARY(), support.stock_37()
        members = self.members_of([ours, stock, ours])
        ports = [int(member.endpoint.rsplit(":", 1)[1]) for member in members]
        for behind in (members.members, [members[1]]):
            proxy = cluster.Proxy([member.endpoint for member in behind], directory=members.directory)
            self.keep(proxy.start())
            ports.append(proxy.port)
        ids = {f"{int(each['ID']):x}" for each in Rest(members[0])("/v3/cluster/member/list", {})["members"]}

        def shown(port):
            status, body = cluster.http_get(port, "/ui/members")[:2]
            self.assertEqual(status, 200, body)
            return json.loads(body)["members"]

        def sizes(port):
            return {f"{int(each['status']['header']['member_id']):x}": int(each["status"]["dbSize"])
                    for each in shown(port) if "status" in each}
        for port in (ports[0], ports[2], ports[3]):
            wait_for(lambda port=port: set(sizes(port)) == ids, "all members on the page", 20)
            self.assertGreater(min(sizes(port).values()), 0)
        self.assertEqual(len(sizes(ports[4])), 1, "stock etcd knows of itself only")
        members[2].kill()
        [gone] = [each for each in shown(ports[0]) if "error" in each]
        self.assertIn(gone["who"], ids)

    def test_joining_either_kind(self):
        ours, stock = MEMBER_BINARY(), support.stock_37()
        for first, second in ((stock, ours), (ours, stock)):
            members = self.members_of([first], SHORT_LOG)
            support.put_many(members[0], 300)
            joined = members.add("m1", "--learner", binary=second)
            joined.start()
            wait_for(lambda: support.etcdctl(members[0], "member", "promote", joined.id)[0] == 0, "the promotion")
            members.make_leader(joined)
            self.ctl(members[0], "put", "through", "the first")
            members.assert_same()


    def test_an_exchange_before_the_version_is_settled(self):
        """A cluster is of 3.0 until all its members have answered once; the storage has no version as long."""
        ours, stock = MEMBER_BINARY(), support.stock_37()
        members = self.members_of([ours, ours, stock], start=False)
        for member in members[:2]:
            member.spawn()
        for member in members[:2]:
            wait_for(member.healthy, f"{member.name} to be healthy")
        port = int(members[0].endpoint.rsplit(":", 1)[1])

        def version():
            return json.loads(cluster.http_get(port, "/version")[1])["etcdcluster"]
        wait_for(lambda: version() == "3.0.0", "the first version")
        self.ctl(members[0], "put", "a", "1")
        for binary in (stock, ours):
            members[0].stop()
            members[0].argv[0] = str(binary)
            members[0].start()
            self.assertEqual(self.ctl(members[0], "get", "a").split(), ["a", "1"])
            self.assertEqual(len(self.ctl(members[0], "member", "list").splitlines()), 3)
        members[2].start()
        wait_for(lambda: version() == "3.7.0", "the version of all")
        members.assert_same()


if __name__ == "__main__":
    support.main()
