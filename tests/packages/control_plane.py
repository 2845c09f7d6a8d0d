"""A Kubernetes API server whose etcd is kubeadm's static pod on the Gatehouse image, and a stand-in for the kubelet."""

import base64
import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import re
import shutil
import ssl
import time

import yaml

from tests.lib import cluster
from tests.packages import containers
from tests.packages.chroot import run
from tests.packages.containers import GATEWAY

PROBES = ("startupProbe", "livenessProbe", "readinessProbe")


def http_get(host: str, port: int, path: str, scheme: str = "HTTP") -> str | None:
    """The body of a successful response. Like the kubelet, it has no certificate and verifies none."""
    connection = (http.client.HTTPSConnection(host, port, timeout=5, context=ssl._create_unverified_context())
                  if scheme == "HTTPS" else http.client.HTTPConnection(host, port, timeout=5))
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status == 200:
            return response.read().decode()
    time.sleep(0.2)  # callers poll
    return None


@dataclasses.dataclass
class Pod:
    spec: dict  # of its only container
    address: str
    daemon: cluster.Daemon
    container: containers.Container | None = None

    def passes_probes(self) -> bool:
        ports = {port["name"]: port["containerPort"] for port in self.spec.get("ports", [])}
        probes = [self.spec[kind]["httpGet"] for kind in PROBES if kind in self.spec]
        assert len(probes) >= 2
        return all(http_get(probe.get("host", self.address), ports.get(probe["port"], probe["port"]), probe["path"],
                            probe["scheme"]) is not None for probe in probes)


def expand(text: str, variables: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], text)


class Case(containers.Case):
    tools: pathlib.Path
    layout: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.tools = containers.tool_directory()
        super().setUpClass()
        cls.layout = containers.make_image(cls.archive)

    def setUp(self) -> None:
        super().setUp()
        self.node = self.work / "node"  # the root of the control plane node
        self.node.mkdir()
        api = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        (self.node / "kubeadm.yaml").write_text(yaml.safe_dump_all([
            {**api, "kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": GATEWAY},
             "nodeRegistration": {"name": "node", "criSocket": "unix:///absent.sock"}},
            {**api, "kind": "ClusterConfiguration", "kubernetesVersion": self.kubernetes_version(),
             "etcd": {"local": {"imageRepository": "registry.example/gatehouse", "imageTag": "3.7.1-0"}}}]))
        run("mount", "--mkdir", "-t", "proc", "proc", self.node / "proc")
        try:
            for phase in ("certs all", "kubeconfig super-admin", "etcd local", "control-plane apiserver"):
                run(self.tools / "kubeadm", "--rootfs", self.node, "init", "phase", *phase.split(), "--config=/kubeadm.yaml",
                    env={})
        finally:
            run("umount", self.node / "proc")
        self.etcd = self.start_etcd()
        (spec,) = self.static_pod("kube-apiserver")["containers"]
        flags = [word.replace("=/etc/", f"={self.node}/etc/") for word in spec["command"][1:]]
        self.api_server = Pod(spec, GATEWAY, self.start("kube-apiserver", ["env", "-i", self.tools / "kube-apiserver", *flags]))
        self.wait_ready(self.api_server)

    def kubernetes_version(self) -> str:
        return re.findall(r"v[\d.]+", run(self.tools / "kubeadm", "version", "-o", "short"))[0]

    def static_pod(self, name: str) -> dict:
        return yaml.safe_load((self.node / f"etc/kubernetes/manifests/{name}.yaml").read_text())["spec"]

    def start_etcd(self) -> Pod:
        pod = self.start_pod("etcd", self.static_pod("etcd"), self.version)
        self.wait_ready(pod)
        return pod

    def wait_ready(self, *pods: Pod) -> None:
        for pod in pods:
            self.wait(pod.daemon, pod.passes_probes)

    def kubectl(self, *words) -> str:
        return run(self.tools / "kubectl", f"--kubeconfig={self.node}/etc/kubernetes/super-admin.conf", *words,
                   env={"HOME": str(self.work)})

    def get(self, name: str) -> dict:
        return json.loads(self.kubectl("get", name, "-o", "json"))

    def secret(self, name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self.get(f"secret/{name}")["data"].items()}

    def volume(self, pod_name: str, pod: dict, name: str) -> pathlib.Path:
        (volume,) = (volume for volume in pod["volumes"] if volume["name"] == name)
        if "hostPath" in volume:
            return self.node / volume["hostPath"]["path"].lstrip("/")
        if "persistentVolumeClaim" in volume:
            path = self.work / volume["persistentVolumeClaim"]["claimName"]
            (path / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            os.chown(path, 0, pod["securityContext"]["fsGroup"])
            path.chmod(0o2775)
            return path
        path = self.work / f"{name}-{pod_name}"
        shutil.rmtree(path, ignore_errors=True)
        path.mkdir()
        if "emptyDir" in volume:
            path.chmod(0o777)
        else:
            for key, value in self.secret(volume["secret"]["secretName"]).items():
                (path / key).write_text(value)
                (path / key).chmod(volume["secret"]["defaultMode"])
        return path

    def environment(self, pod_name: str, spec: dict) -> dict[str, str]:
        fields = {"metadata.name": pod_name, "metadata.namespace": "default", "status.hostIP": GATEWAY}
        variables: dict[str, str] = {}
        for source in spec.get("envFrom", []):
            variables |= self.secret(source["secretRef"]["name"])
        for entry in spec.get("env", []):
            if "value" in entry:
                value = expand(entry["value"], variables)
            elif reference := entry["valueFrom"].get("secretKeyRef"):
                if reference.get("optional") and not self.kubectl("get", "secret", reference["name"], "--ignore-not-found"):
                    continue
                value = self.secret(reference["name"])[reference["key"]]
            else:
                value = fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            variables[entry["name"]] = value
        return variables

    def start_pod(self, name: str, pod: dict, tag: str = "") -> Pod:
        """Runs the pod's command with its user, variables and volumes. Each start gets a new address."""
        (spec,) = pod["containers"]
        container = containers.from_image(self.layout, tag or spec["image"].rpartition(":")[2])
        security = pod["securityContext"] | spec.get("securityContext", {})
        container.user = security.get("runAsUser", container.user)
        container.read_only = security.get("readOnlyRootFilesystem", False)
        container.environment |= self.environment(name, spec)
        container.network = "" if pod.get("hostNetwork") else self.add_host()
        address, hosts = container.network or GATEWAY, self.work / f"hosts-{name}"
        full_name = f"{name}.{pod['subdomain']}.{containers.DOMAIN}" if "subdomain" in pod else ""
        hosts.write_text(f"127.0.0.1 localhost\n{address} {full_name} {name}\n")
        container.mounts = {"/etc/resolv.conf": self.resolv_conf, "/etc/hosts": hosts,
                            **{mount["mountPath"]: self.volume(name, pod, mount["name"]) for mount in spec.get("volumeMounts", [])}}
        command = [expand(word, container.environment) for word in spec["command"]]
        argv = container.argv(*command)
        if spec.get("stdin") and spec.get("stdinOnce"):
            pipe = self.work / f"stdin-{name}"
            pipe.unlink(missing_ok=True)
            os.mkfifo(pipe)
            argv = ["sh", "-c", 'exec "$@" <"$0"', str(pipe), *argv]
        return Pod(spec, address, self.start(name, argv), container)
