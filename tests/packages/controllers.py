#!/usr/bin/env tests/python
"""Runs a shell script with helm and kubectl, and meanwhile plays the controllers and the kubelet for the namespace default.

StatefulSets, DaemonSets, Jobs, claims and Services work, and so do `kubectl exec POD --`, `attach -i job/NAME` and `logs NAME`.
A member's pod is down while it has the label down=true. To run a script of your own, as root:

    GATEHOUSE_MEMBER=STATIC-PROGRAMS/gatehouse-member tests/python tests/packages/controllers.py SCRIPT
"""

import base64
import http.client
import json
import os
import pathlib
import shlex
import shutil
import ssl
import sys
import time

import yaml

from tests.lib import cluster
from tests.packages import containers, control_plane
from tests.packages.chroot import run

GROUPS = {"statefulsets": "apis/apps/v1", "daemonsets": "apis/apps/v1", "jobs": "apis/batch/v1"}
CLAIMS = "persistentvolumeclaims"
KUBECTL = """#!/bin/sh
case $1 in
  exec) pod=$2 && shift 3 && exec sh "$HOME/exec-$pod" "$@" ;;
  attach) [ "$2" = -i ] && [ -p "$HOME/stdin-${3#*/}" ] && exec cat >"$HOME/stdin-${3#*/}" ;;
  logs) exec cat "$HOME/${2#*/}.log" ;;
  *) PATH=${PATH#*:} exec kubectl "$@" ;;
esac
"""


class Case(control_plane.Case):
    def setUp(self) -> None:
        super().setUp()
        run("mount", "--make-shared", "/run")  # a script must see the networks of pods that start later
        self.running: dict[str, control_plane.Pod] = {}
        self.versions: dict[str, object] = {}  # what each running pod was started from
        self.wanted: set[str] = set()
        self.config = self.node / "etc/kubernetes/super-admin.conf"
        user = yaml.safe_load(self.config.read_text())["users"][0]["user"]
        (self.work / "admin.pem").write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
        context = ssl.create_default_context(cafile=self.node / "etc/kubernetes/pki/ca.crt")
        context.load_cert_chain(self.work / "admin.pem")
        self.connection = http.client.HTTPSConnection(containers.GATEWAY, 6443, context=context, timeout=120)
        self.addCleanup(self.connection.close)
        self.api("POST", "serviceaccounts", body={"metadata": {"name": "default"}})
        (self.work / "bin").mkdir()
        (self.work / "bin/kubectl").write_text(KUBECTL)
        (self.work / "bin/kubectl").chmod(0o755)
        (self.work / "packaging").symlink_to(cluster.ROOT / "packaging")

    def api(self, method: str, kind: str, path: str = "", body: dict | None = None) -> dict:
        self.connection.request(method, f"/{GROUPS.get(kind, 'api/v1')}/namespaces/default/{kind}/{path}", json.dumps(body) if body else None,
                                {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"})
        response = self.connection.getresponse()
        answer = json.load(response)
        self.assertIn(response.status, (200, 201, 404, 409), answer)  # the script changes objects too
        return answer

    def items(self, kind: str) -> dict[str, dict]:
        return {item["metadata"]["name"]: item for item in self.api("GET", kind)["items"]}

    def report(self, kind: str, item: dict, **status: object) -> None:
        if any(item["status"].get(field, 0) != value for field, value in status.items()):
            self.api("PATCH", kind, f"{item['metadata']['name']}/status", {"status": status})

    def stop_pod(self, name: str) -> None:
        self.running.pop(name).daemon.kill()
        (self.work / f"exec-{name}").unlink()

    def ensure_pod(self, name: str, spec: dict, version: object, *hosts: str) -> control_plane.Pod:
        self.wanted.add(name)
        if name in self.running and self.versions[name] != version:
            self.stop_pod(name)
        if name not in self.running:
            self.running[name] = pod = self.start_pod(name, spec)
            self.versions[name] = version
            assert pod.container
            (self.work / f"exec-{name}").write_text(f'exec {shlex.join(pod.container.argv())} "$@"')
            if hosts:
                self.publish(pod.address, *hosts)
        return self.running[name]

    def services_of(self, template: dict) -> list[str]:
        return [name for name, service in self.items("services").items()
                if "selector" in service["spec"] and service["spec"]["selector"].items() <= template["metadata"]["labels"].items()]

    def sync_stateful_set(self, prefix: str, item: dict) -> None:
        spec, pods, claims = item["spec"], self.items("pods"), self.items(CLAIMS)
        template, (claim,), services = spec["template"], spec["volumeClaimTemplates"], self.services_of(spec["template"])
        revision, ready, updated = {"template": json.dumps(template)}, 0, 0
        rolling = spec["updateStrategy"]["type"] == "RollingUpdate"
        for name in (f"{prefix}-{ordinal}" for ordinal in reversed(range(spec["replicas"]))):
            if rolling and name in pods and pods[name]["metadata"]["annotations"] != revision:
                self.api("DELETE", "pods", name)
                del pods[name]
            volume = f"{claim['metadata']['name']}-{name}"
            if volume not in claims:
                self.api("POST", CLAIMS, body={"metadata": {"name": volume, "labels": spec["selector"]["matchLabels"]}, "spec": claim["spec"]})
            volumes = [*template["spec"]["volumes"], {"name": claim["metadata"]["name"], "persistentVolumeClaim": {"claimName": volume}}]
            pod = pods.get(name) or self.api("POST", "pods", body={
                "metadata": template["metadata"] | {"name": name, "annotations": revision},
                "spec": template["spec"] | {"volumes": volumes, "subdomain": spec["serviceName"]}})
            healthy = "down" not in pod["metadata"]["labels"] and self.ensure_pod(
                name, pod["spec"], pod["metadata"]["uid"], f"{name}.{spec['serviceName']}", *services).passes_probes()
            self.report("pods", pod, conditions=[{"type": "Ready", "status": str(healthy), "lastProbeTime": None, "lastTransitionTime": None}])
            ready, updated, rolling = ready + healthy, updated + (pod["metadata"]["annotations"] == revision), rolling and healthy
        self.report("statefulsets", item, observedGeneration=item["metadata"]["generation"], replicas=spec["replicas"], readyReplicas=ready,
                    availableReplicas=ready, currentReplicas=updated, updatedReplicas=updated)

    def sync_daemon_set(self, name: str, item: dict) -> None:
        template = item["spec"]["template"]
        ready = int(self.ensure_pod(name, template["spec"], template, *self.services_of(template)).passes_probes())
        self.report("daemonsets", item, observedGeneration=item["metadata"]["generation"], desiredNumberScheduled=1, currentNumberScheduled=1,
                    updatedNumberScheduled=1, numberReady=ready, numberAvailable=ready)

    def sync_job(self, name: str, item: dict) -> None:
        if item["status"].get("conditions"):
            return
        failed, start = item["status"].get("failed", 0), item["metadata"]["creationTimestamp"]
        code = self.ensure_pod(name, item["spec"]["template"]["spec"], (item["metadata"]["uid"], failed)).daemon.process.poll()
        status = {"startTime": start, "active": int(code is None), "ready": int(code is None), "failed": failed + bool(code)}
        if code == 0:
            status |= {"succeeded": 1, "completionTime": start}
        if code == 0 or status["failed"] > item["spec"]["backoffLimit"]:
            kinds = ("FailureTarget", "Failed") if code else ("SuccessCriteriaMet", "Complete")
            status["conditions"] = [{"type": kind, "status": "True"} for kind in kinds]
        self.report("jobs", item, **status)

    def sync_claim(self, name: str, item: dict) -> None:
        if "deletionTimestamp" not in item["metadata"]:
            self.report(CLAIMS, item, phase="Bound")
            return
        for user, pod in list(self.running.items()):
            if pod.container and self.work / name in pod.container.mounts.values():
                self.stop_pod(user)
        shutil.rmtree(self.work / name, ignore_errors=True)
        self.api("PATCH", CLAIMS, name, {"metadata": {"finalizers": None}})

    def sync(self) -> None:
        self.wanted.clear()
        sets = self.items("statefulsets")
        for name in self.items("pods").keys() - {f"{prefix}-{i}" for prefix, item in sets.items() for i in range(item["spec"]["replicas"])}:
            self.api("DELETE", "pods", name)
        for kind, sync in ((CLAIMS, self.sync_claim), ("statefulsets", self.sync_stateful_set), ("daemonsets", self.sync_daemon_set),
                           ("jobs", self.sync_job)):
            for name, item in self.items(kind).items():
                sync(name, item)
        for name in self.running.keys() - self.wanted:
            self.stop_pod(name)

    def shell(self, script: str, timeout_s: float = 300) -> str:
        """Stops at the first command that fails. The script resolves the cluster's names, and has gatehousectl."""
        path = f"{self.work}/bin:{self.tools}:{pathlib.Path(os.environ['GATEHOUSE_MEMBER']).resolve().parent}:{os.environ['PATH']}"
        shell = self.start("shell", ["env", "-i", f"HOME={self.work}", f"KUBECONFIG={self.config}", f"PATH={path}", f"PYTHONPATH={cluster.ROOT}",
                                     "unshare", "--mount-proc", "--propagation=slave", "--pid", "--kill-child", "bash", "-ec",
                                     f"mount --bind {self.resolv_conf} /etc/resolv.conf\n{script}"])
        deadline = time.monotonic() + timeout_s
        while shell.alive() and time.monotonic() < deadline:
            time.sleep(0.5)
            self.sync()
        self.assertEqual(shell.process.poll(), 0, shell.log())
        self.sync()
        return shell.log()


if __name__ == "__main__":
    SCRIPT = pathlib.Path(sys.argv.pop(1)).read_text()

    class Script(Case):
        def test_script(self) -> None:
            print(self.shell(SCRIPT, 900), file=sys.__stdout__)

    containers.main()
