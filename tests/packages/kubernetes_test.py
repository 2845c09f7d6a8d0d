#!/usr/bin/env tests/python
"""examples/kubernetes: a real API server accepts the manifests, and the pods that it stores survive scaling and a lost volume.

The test plays the controllers, the kubelet and the cluster's DNS.
"""

import re
import shutil

import yaml

from tests.lib import cluster, s3_server
from tests.packages import containers, control_plane, workloads
from tests.packages.chroot import run
from tests.packages.workloads import MEMBERS, PROXIES

MANIFESTS = cluster.ROOT / "examples/kubernetes"


class Manifests(workloads.Case):
    def apply(self, *overlays, replicas=3):
        copy = shutil.copytree(MANIFESTS, self.work / "manifests", dirs_exist_ok=True)
        settings = yaml.safe_load((copy / "Kustomization").read_text())
        settings["components"], settings["replicas"][0]["count"] = list(overlays), replicas
        (copy / "Kustomization").write_text(yaml.safe_dump(settings))
        self.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-k", copy)

    def grow_and_repair(self, *overlays):
        self.settle("created")
        self.check_from_another_namespace()
        template = self.get(MEMBERS)["spec"]["template"]
        self.apply(*overlays, replicas=5)
        self.assertEqual(self.get(MEMBERS)["spec"]["template"], template)  # so no pod restarts
        self.wait_ready(*map(self.start_member, (3, 4)))
        before = self.settle("scaled")

        self.lose_volume(0)
        self.start_member(0)
        after = self.settle("repaired")
        self.assertEqual([ordinal for ordinal in before if before[ordinal] != after[ordinal]], [0])

        self.assertEqual(containers.stop(self.pods[3].daemon), 0)
        self.start_member(3)
        self.assertEqual(self.settle("rescheduled"), after)

        for pod, workload in ((self.pods[0], MEMBERS), (self.proxy, PROXIES)):
            notes = self.get(workload)["spec"]["template"]["metadata"]["annotations"]
            self.assertIn("process_cpu_seconds_total", control_plane.http_get(
                pod.address, int(notes["prometheus.io/port"]), notes.get("prometheus.io/path", "/metrics")))
            self.assertNotIn("unrecognized environment variable", pod.daemon.log())
        self.wait(self.proxy.daemon, lambda: "gatehouse-member-4" in self.proxy.daemon.log())
        return after

    def check_objects(self):
        misspelled = self.work / "misspelled.yaml"
        misspelled.write_text((MANIFESTS / "members.yaml").read_text().replace("runAsUser", "runAsUsr"))
        with self.assertRaisesRegex(AssertionError, "unknown field"):
            self.kubectl("create", "--validate=strict", "--dry-run=server", "-f", misspelled)
        self.kubectl("create", "namespace", "strict")
        self.kubectl("label", "namespace/strict", "pod-security.kubernetes.io/warn=restricted")
        self.kubectl("apply", "-n", "strict", "--warnings-as-errors", "-f", MANIFESTS)  # a hostPort is not restricted

        self.kubectl("apply", "--validate=strict", "-f", MANIFESTS)
        for workload in map(self.get, (MEMBERS, PROXIES)):
            template, service = workload["spec"]["template"], self.get(f"service/{workload['metadata']['name']}")["spec"]
            self.assertEqual(service["selector"], template["metadata"]["labels"])
            # Members must find each other before they are ready. A proxy must get no clients while its image is pulled.
            self.assertEqual(service.get("publishNotReadyAddresses", False), workload["kind"] == "StatefulSet")
            self.assertFalse(template["spec"]["enableServiceLinks"])
            self.assertTrue(template["spec"]["securityContext"]["runAsNonRoot"])
            (container,) = template["spec"]["containers"]
            self.assertEqual(container["imagePullPolicy"], "IfNotPresent")
            self.assertTrue(any(each["name"].endswith("_TRUSTED_CA_FILE") for each in container["env"]))
            self.assertEqual(service["type"], "ClusterIP")
        self.assertEqual(self.get(PROXIES)["spec"]["updateStrategy"]["rollingUpdate"], {"maxUnavailable": 0, "maxSurge": "10%"})
        members = self.get(MEMBERS)["spec"]
        self.assertEqual(members["podManagementPolicy"], "Parallel")
        self.assertEqual(self.get("pdb/gatehouse-member")["spec"]["selector"], members["selector"])

    def test_plaintext(self):
        self.check_objects()
        self.apply("plaintext")
        self.start_cluster()
        budget, limit = (int(re.fullmatch(r"(\d+)MiB?", size)[1]) for size in (
            self.proxy.container.environment["GATEHOUSE_PROXY_MIRROR_MAX_BYTES"],
            self.proxy.spec["resources"]["limits"]["memory"]))
        self.assertLessEqual(4 * budget, limit)
        ids = self.grow_and_repair("plaintext")
        for ordinal in (4, 3):
            self.apply("plaintext", replicas=ordinal)
            containers.stop(self.pods.pop(ordinal).daemon)
            self.ctl("member", "remove", f"{ids[ordinal]:x}")
            self.settle(f"removed-{ordinal}")

    def test_default_with_a_backup(self):
        run(MANIFESTS / "make-certificates", self.work / "pki", "default")
        for secret in (self.work / "pki").glob("*-tls"):
            self.kubectl("create", "secret", "generic", secret.name, f"--from-file={secret}")
        s3 = s3_server.S3Server(address=(containers.GATEWAY, 0))
        self.addCleanup(s3.stop)
        self.kubectl("create", "secret", "generic", "gatehouse-backup", f"--from-literal=ETCD_BACKUP_TO=s3://{s3.bucket}/prod",
                     *(f"--from-literal={name}={value}" for name, value in s3.environment.items()))
        self.apply("backup")
        client = "/client/pki/gatehouse-client-tls"
        self.start_cluster(f"--cacert={client}/ca.crt", f"--cert={client}/tls.crt", f"--key={client}/tls.key")
        self.grow_and_repair("backup")
        for endpoint in ("gatehouse-proxy:23790", "gatehouse-member:2379"):
            get = ("etcdctl", f"--endpoints={endpoint}", "get", "step/created")
            self.assertIn("done", self.client.run(*get, *self.client_flags))
            with self.assertRaisesRegex(AssertionError, "no --cert was given"):
                self.client.run(*get, self.client_flags[0])
        self.lose_everything_and_restore()

    def lose_everything_and_restore(self):
        self.lose_everything()
        self.kubectl("create", "--validate=strict", "-f", MANIFESTS / "backup/restore.yaml")
        job = self.start_pod("restore", self.get("job/gatehouse-restore")["spec"]["template"]["spec"])
        self.assertEqual(job.daemon.process.wait(120), 0)
        self.apply("backup")
        for ordinal in (2, 1, 0):  # the empty pods must wait for the one with the data
            self.start_member(ordinal)
        self.settle("restored")


if __name__ == "__main__":
    containers.main()
