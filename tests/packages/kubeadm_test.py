#!/usr/bin/env tests/python
"""The image replaces etcd's in kubeadm's static pod, with the command, mounts and probes that kubeadm generates."""

import json
import signal
import ssl

from tests.lib import cluster
from tests.packages import containers, control_plane
from tests.packages.chroot import run

PKI = "/etc/kubernetes/pki/etcd"
ETCDCTL = ("etcdctl", f"--cacert={PKI}/ca.crt", f"--cert={PKI}/healthcheck-client.crt", f"--key={PKI}/healthcheck-client.key")


class Kubeadm(control_plane.Case):
    def test_static_pod(self):
        self.assertEqual(self.etcd.spec["image"], "registry.example/gatehouse/etcd:3.7.1-0")
        self.check_image()
        self.check_docker_manifest()
        self.kubectl("create", "configmap", "kept", "-n", "kube-system", "--from-literal=color=blue")
        self.etcd.container.run(*ETCDCTL, "snapshot", "save", "/var/lib/etcd/snapshot.db")
        self.etcd.container.run("etcdutl", "snapshot", "status", "/var/lib/etcd/snapshot.db")

        for number in (signal.SIGTERM, signal.SIGKILL):
            self.assertEqual(containers.stop(self.etcd.daemon, number) == 0, number == signal.SIGTERM)
            self.etcd = self.start_etcd()
            self.wait_ready(self.api_server)
            self.kubectl("label", "configmap/kept", "-n", "kube-system", f"{number.name}=survived")
        self.assertEqual(self.kubectl("get", "configmaps", "-A", "-l", "SIGTERM,SIGKILL", "-o", "jsonpath={..color}"), "blue")
        self.assertIn("kept", self.etcd.container.run(*ETCDCTL, "get", "/registry/configmaps/", "--prefix", "--keys-only"))

    def check_docker_manifest(self):
        """`docker load` reads manifest.json, which umoci ignores."""
        users = {}
        for entry in json.loads((self.layout / "manifest.json").read_text()):
            config = json.loads((self.layout / entry["Config"]).read_text())
            self.assertEqual(["sha256:" + run("sha256sum", self.layout / layer).split()[0] for layer in entry["Layers"]],
                             config["rootfs"]["diff_ids"])
            users |= dict.fromkeys(entry["RepoTags"], config["config"]["User"])
        self.assertEqual(users, {f"gatehouse:{self.version}": "0:0", f"gatehouse:{self.version}-nonroot": "2379:2379"})

    def check_image(self):
        self.assertIn("-image.tar: OK", run("sha256sum", "-c", "SHA256SUMS", cwd=self.archive.parent))
        nonroot = containers.from_image(self.layout, f"{self.version}-nonroot")
        self.assertEqual(nonroot.user, 2379)
        # As in etcd's image: without --data-dir, the data goes to a volume that is mounted there.
        self.assertEqual({nonroot.directory, self.etcd.container.directory}, {"/var/lib/etcd"})
        bundle = nonroot.root / "etc/ssl/certs/ca-certificates.crt"
        self.assertGreater(len(ssl.create_default_context(cafile=bundle).get_ca_certs()), 100)

        # examples/Dockerfile gets the same files this way.
        rootfs = self.work / "rootfs"
        rootfs.mkdir()
        run(cluster.ROOT / "packaging/image", self.archive, "--rootfs", self.work / "rootfs.tar")
        run("tar", "-xf", self.work / "rootfs.tar", "-C", rootfs)
        run("diff", "-r", rootfs, nonroot.root)

        nonroot.network = self.add_host()
        member = self.start("nonroot", nonroot.argv("/usr/local/bin/etcd"))
        self.wait(member, lambda: nonroot.attempt("etcdctl", "put", "key", "value"))


if __name__ == "__main__":
    containers.main()
