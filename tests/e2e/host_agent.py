"""A test case with one member and proxies that declare services and templates."""

import json
import socket

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

FAST = {"interval": "200ms", "timeout": "10s", "rise": 1, "fall": 1}
HOST = socket.gethostname()


class AgentCase(support.Case):
    def setUp(self):
        super().setUp()
        self.etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], kind=cluster.OURS))
        self.member = self.etcd.endpoints[0]
        self.member_port = int(self.member.rsplit(":", 1)[1])
        self.login = []

    def config(self, **content):
        path = self.scratch() / "proxy.yaml"
        path.write_text(json.dumps(content))
        path.chmod(0o644)
        return f"--config-file={path}"

    def agent(self, services, *flags):
        return self.proxy([self.member], self.config(services=services), *flags)

    def ctl(self, *words):
        code, out, err = cluster.command(GATEHOUSECTL, *words, *self.login)
        self.assertEqual(code, 0, err)
        return out

    def admin(self, line):
        return self.ctl(f"--endpoints={self.member}", *line.split())

    def enable_auth(self):
        """The user host:pw may read and write /skydns/, and reader:pw may read it."""
        for name, right in (("host", "readwrite"), ("reader", "read")):
            for line in (f"user add {name}:pw", f"role add {name}", f"user grant-role {name} {name}",
                         f"role grant-permission {name} {right} --prefix /skydns/"):
                self.admin(line)
        self.admin("user add root:pw")
        self.admin("auth enable")
        self.login = ["--user=root:pw"]

    def fetch(self, port, path, *options):
        """The status and the decoded body."""
        _, status, body, _ = support.curl(*options, f"http://127.0.0.1:{port}{path}")
        return int(status.split()[1]), json.loads(body)

    def expect(self, **states):
        """Waits until these are the cluster's services and their states. Returns the reasons."""
        def listed():
            page = self.fetch(self.member_port, "/cluster/services", "-u", "root:pw")[1]
            found.clear()
            found.update({item["service"].removesuffix(".cluster.local"): item for item in page["instances"]})
            return {name: item["state"] for name, item in found.items()} == states

        found = {}
        support.wait_for(listed, f"the states {states}", 20)
        return {name: item["reason"] for name, item in found.items()}

    def raft_index(self):
        return support.total(support.metrics(self.member_port, "/metrics"), "etcd_server_proposals_committed_total")


def unchecked(*names, instance):
    return [{"name": name, "instance": instance, "port": 80, "check": "none"} for name in names]


class HostCase(AgentCase):
    def host(self, services, *flags):
        return self.agent(services, "--services-ttl=3s", "--threads=1", *flags)

    def listed(self, query="?state=all"):
        page = self.fetch(self.member_port, f"/cluster/services{query}", "-u", "root:pw")[1]
        return {f"{each['instance']}_{each['service'].split('.')[0]}": each for each in page["instances"]}

    def settle(self, **states):
        """Waits for these states, each with its host's name and, if it is lost, the time."""
        def found():
            items = self.listed()
            complete = all("host_name" in each and ("lost_at" in each) == (each["state"] == "lost") for each in items.values())
            return complete and {name: each["state"] for name, each in items.items()} == states and [items]
        return wait_for(found, f"the states {states}", 40)[0]

    def service(self, proxy, *words):
        return cluster.command(GATEHOUSECTL, "service", *words, f"--proxy={proxy.endpoint}", *self.login)

    def leases(self):
        return int(self.admin("lease list").split()[1])
