#!/usr/bin/env tests/python
"""The address at which a proxy on a member's host registers services, in a private network namespace."""

import os
import shutil
import subprocess
import sys

from tests.e2e import support
from tests.e2e.host_agent import HostCase
from tests.lib import cluster
from tests.lib.cluster import wait_for

INSIDE = "GATEHOUSE_HOST_ADDRESS_NAMESPACE"
OWN_ADDRESS = "192.0.2.1"


class HostAddress(HostCase):
    def check_addresses(self, expected):
        declared = {"default": {}, "named": {"address": "localhost"}, "insisting": {"address": "127.0.0.1"}}
        self.host([{"name": name, "instance": "a", "port": 80, "check": "none", **fields} for name, fields in declared.items()])
        wait_for(lambda: len(self.listed("")) == len(declared), "the records")
        self.assertEqual({name: each["address"] for name, each in self.listed("").items()},
                         {"a_default": f"{expected}:80", "a_named": f"{expected}:80", "a_insisting": "127.0.0.1:80"})

    def test_a_cluster_on_loopback(self):
        self.check_addresses("127.0.0.1")

    def test_a_cluster_with_a_peer_elsewhere(self):
        self.admin("member add other --learner --peer-urls=http://192.0.2.2:2380")
        self.check_addresses(OWN_ADDRESS)


def isolate():
    if INSIDE not in os.environ:
        shutil.rmtree(support.WORK)
        unshare = ["unshare", "--map-root-user", "--net"]
        if cluster.command(*unshare, "true")[0] != 0:
            print("skipped: needs a private network namespace")
            sys.exit(cluster.SKIPPED)
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
    for command in ("link add near type veth peer far", f"address add {OWN_ADDRESS}/24 dev near", "link set near up", "link set lo up"):
        subprocess.run(["ip", *command.split()], check=True)


if __name__ == "__main__":
    isolate()
    support.main()
