#!/usr/bin/env tests/python
"""Certificates that are replaced under running programs, on the side that dials.    renewal_test.py [--proxy PROGRAM] [TEST]

The new files are of another authority: nobody takes the old ones any more, as if they had expired.
"""

import json

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for

LOADED = '"msg":"certificate files changed and were loaded","for":"dialing"'


def reaches_all(member: cluster.Member) -> bool:
    """Each of its peers has dialled it, too."""
    answer = member.healthy() and cluster.http_get(int(member.endpoint.rpartition(":")[2]), "/debug/peers")
    return bool(answer) and all(peer["active"] and peer["append_stream"] for peer in json.loads(answer[1])["items"])


class Renewal(Case):
    def test_members_dial_each_other_with_the_new_files(self) -> None:
        tls = certificates.make(self.scratch())
        flags = [f"--peer-cert-file={tls.cert}", f"--peer-key-file={tls.key}", f"--peer-trusted-ca-file={tls.ca}",
                 "--peer-client-cert-auth"]
        ports = [[cluster.free_port() for _ in range(3)] for _ in range(3)]
        urls = [f"https://127.0.0.1:{peer}" for _, peer, _ in ports]
        peers = ",".join(f"m{i}={url}" for i, url in enumerate(urls))
        members = [cluster.Member(cluster.server_binary(cluster.OURS), f"m{i}", ports[i], peers, self.scratch(), flags, None)
                   for i in range(3)]
        for member, url in zip(members, urls, strict=True):
            member.argv = [url if word == member.peer_url else word for word in member.argv]
            self.keep(member)
            member.spawn()
        wait_for(lambda: all(map(reaches_all, members)), "the cluster")
        tls.replace_with(certificates.make(self.scratch()))
        members[0].kill()
        members[0].spawn()
        wait_for(lambda: reaches_all(members[0]), "the others to reach the one that has restarted")
        for member in members[1:]:
            self.assert_logs(member, LOADED)

    def test_a_proxy_dials_members_with_the_new_files(self) -> None:
        tls = certificates.make(self.scratch())
        members = cluster.EtcdCluster(1, self.scratch(), tls=tls, kind=cluster.OURS)
        self.addCleanup(members.stop)
        (member,) = members.start().members
        proxy = self.proxy([member.client_url], f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}")
        self.assertEqual(support.put(proxy.port, "k", "1")[0], 200)
        tls.replace_with(certificates.make(self.scratch()))
        member.kill()
        member.start()
        wait_for(lambda: support.put(proxy.port, "k", "2")[0] == 200, "the proxy to reach the member")
        self.assertEqual(cluster.http_get(proxy.port, "/version")[0], 200)  # which has a connection of HTTP/1.1
        self.assert_logs(proxy, LOADED)


if __name__ == "__main__":
    support.main()
