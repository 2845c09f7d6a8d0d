"""Runs the members and the proxy that the API server stores, in place of the controllers and the cluster's DNS."""

import dataclasses
import json
import shutil
import signal

from tests.lib import cluster
from tests.packages import containers, control_plane

MEMBERS, PROXIES = "statefulset/gatehouse-member", "daemonset/gatehouse-proxy"


class Case(control_plane.Case):
    def start_member(self, ordinal):
        members, name = self.get(MEMBERS)["spec"], f"gatehouse-member-{ordinal}"
        spec, service = members["template"]["spec"], members["serviceName"]
        self.assertLess(ordinal, members["replicas"])
        for claim in (template["metadata"]["name"] for template in members["volumeClaimTemplates"]):
            spec.setdefault("volumes", []).append({"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}"}})
        self.pods[ordinal] = pod = self.start_pod(name, {**spec, "subdomain": service})
        self.wait(pod.daemon, pod.daemon.log)  # a pod is running before DNS knows it
        self.publish(pod.address, f"{name}.{service}", service)
        return pod

    def start_cluster(self, *client_flags):
        self.pods, self.written, self.client_flags = {}, [], client_flags
        self.wait_ready(*map(self.start_member, range(3)))
        self.proxy = self.start_pod("gatehouse-proxy", self.get(PROXIES)["spec"]["template"]["spec"])
        self.publish(self.proxy.address, "gatehouse-proxy")
        self.wait_ready(self.proxy)
        self.client = dataclasses.replace(self.proxy.container, network="",
                                          mounts={**self.proxy.container.mounts, "/client": self.work}, user=0)

    def ctl(self, *words, ordinal=1):
        """kubectl exec"""
        pod = self.pods[ordinal]
        return self.wait(pod.daemon, lambda: pod.container.attempt("gatehousectl", *words))

    def settle(self, step):
        """Waits until exactly the pods are voters, writes through the proxy, reads at every pod, and returns the IDs."""
        def voters():
            listed = json.loads(self.ctl("member", "list", "-w", "json"))["members"]
            names = sorted("" if member.get("isLearner") else member.get("name", "") for member in listed)
            return names == [f"gatehouse-member-{i}" for i in sorted(self.pods)] and listed

        self.wait_ready(*self.pods.values())
        members = cluster.wait_for(voters, f"the voters after the step {step}", 120)
        self.wait(self.proxy.daemon, lambda: self.client.attempt(
            "etcdctl", "--endpoints=gatehouse-proxy:23790", *self.client_flags, "put", f"step/{step}", "done"))
        self.written.append(f"step/{step}")
        for ordinal in self.pods:
            self.assertEqual(self.ctl("get", "step/", "--prefix", "--keys-only", ordinal=ordinal).split(), sorted(self.written))
        return {int(member["name"].rpartition("-")[2]): member["ID"] for member in members}

    def check_from_another_namespace(self):
        """Clients that take their endpoints from the member list must be able to resolve and verify them."""
        resolv_conf = self.work / "other-resolv.conf"
        resolv_conf.write_text(self.resolv_conf.read_text().replace("default.svc", "other.svc"))
        client = dataclasses.replace(self.client, mounts={**self.client.mounts, "/etc/resolv.conf": resolv_conf})
        for member in json.loads(self.ctl("member", "list", "-w", "json"))["members"]:
            self.assertIn("done", client.run("etcdctl", f"--endpoints={member['clientURLs'][0]}", *self.client_flags,
                                             "--command-timeout=30s", "get", "step/created"))

    def lose_volume(self, ordinal):
        containers.stop(self.pods[ordinal].daemon, signal.SIGKILL)
        shutil.rmtree(self.work / f"data-gatehouse-member-{ordinal}")

    def lose_everything(self):
        revision = json.loads(self.ctl("get", "any", "-w", "json"))["header"]["revision"]
        cluster.wait_for(lambda: f"gatehouse_backup_revision {revision}\n" in control_plane.http_get(
            self.pods[1].address, 2381, "/metrics"), "the backup to include the last write")
        for ordinal in self.pods:
            self.lose_volume(ordinal)
        self.pods = {}
