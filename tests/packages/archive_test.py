#!/usr/bin/env tests/python
"""The archive, run by an unprivileged user in a root that contains nothing else: no libraries, /proc, /dev or /tmp."""

import dataclasses
import json
import os
import shutil

from tests.lib import certificates, cluster
from tests.packages import containers
from tests.packages.chroot import run

USER = 1234
TLS = ("--cacert=/pki/ca.pem", "--cert=/pki/cert.pem", "--key=/pki/key.pem")


class Archive(containers.Case):
    def setUp(self):
        super().setUp()
        self.root = self.work / "root"
        self.top = self.root / "any place"
        self.top.mkdir(parents=True)
        run("tar", "-xf", self.archive, "--strip-components=1", "-C", self.top)
        os.chown(self.root, USER, USER)
        self.empty = containers.Container(self.root, {"PATH": "/any place"}, user=USER, system_mounts=False)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def serve(self, name, *command, port=2379):
        daemon = self.start(name, self.empty.argv(*command))
        self.wait(daemon, lambda: (cluster.http_get(port, "/health") or [0])[0] == 200)
        return daemon

    def test_contents(self):
        self.assertLess(self.archive.stat().st_size, 20_000_000)
        self.assertIn(f"{self.archive.name}: OK", run("sha256sum", "-c", "SHA256SUMS", cwd=self.archive.parent))
        self.assertIn("etcdutl: OK", run("sha256sum", "-c", "SHA256SUMS", cwd=self.top))
        run("protoc", "--descriptor_set_out=/dev/null", "proto/v3lock.proto", "proto/v3election.proto", cwd=self.top)
        packages = dict(line.split() for line in (self.top / "licenses/VERSIONS").read_text().splitlines())
        self.assertEqual(set(packages), {file.stem for file in (self.top / "licenses").glob("*.txt")})
        self.assertLessEqual({"libc6-dev", "libssl-dev", "libgmp-dev", "rapidjson-dev"}, set(packages))
        for program in ("etcd", "gatehouse-member", "gatehouse-proxy"):
            self.assertIn("OpenSSL 3", self.empty.run(program, "--version"))
        self.assertTrue(containers.pack(self.work / "again").read_bytes() == self.archive.read_bytes())

    def test_etcd_names(self):
        member = self.serve("member", "etcd")
        self.assertGreater(json.loads(cluster.http_get(2379, "/debug/vars")[1])["memstats"]["Alloc"], 100_000)
        (self.root / "etcd").symlink_to("/any place/etcd")
        for program, command, port in (("etcd", "grpc-proxy", 23790), ("/etcd", "gateway", 23791)):
            proxy = self.serve(command, program, command, "start", "--endpoints=127.0.0.1:2379",
                               f"--listen-addr=127.0.0.1:{port}", port=port)
            self.empty.run("etcdctl", f"--endpoints=127.0.0.1:{port}", "put", command, "works")
            self.assertEqual(containers.stop(proxy), 0)
        self.empty.run("etcdctl", "snapshot", "save", "/snapshot.db")
        self.assertEqual(containers.stop(member), 0)
        self.empty.run("etcdutl", "snapshot", "restore", "/snapshot.db", "--data-dir=/restored")
        self.empty.run("etcdutl", "defrag", "--data-dir=/restored")
        self.serve("restored", "etcd", "--data-dir=/restored")
        self.assertEqual(self.empty.run("gatehousectl", "get", "g", "--prefix"), "gateway\nworks\ngrpc-proxy\nworks\n")

    def test_proxy_upgrade(self):
        # Process 1 cannot be replaced, so the proxy runs in the member's container.
        inside = ("nsenter", f"--target={containers.pid_of(self.serve('member', 'etcd'))}", "--pid", "--root", "--wd",
                  f"--setuid={USER}", f"--setgid={USER}")
        proxy = self.start("proxy", [*inside, "/any place/etcd", "grpc-proxy", "start", "--endpoints=127.0.0.1:2379"])
        self.wait(proxy, lambda: (cluster.http_get(23790, "/readyz") or [0])[0] == 200)
        pid = run("grep", "NSpid", f"/proc/{containers.pid_of(proxy)}/status").split()[-1]
        run("tar", "-xf", self.archive, "--strip-components=1", "-C", self.top)
        run(*inside, "/any place/gatehouse-proxy", "upgrade", pid)
        self.assertEqual(proxy.process.wait(60), 0)
        self.empty.run("etcdctl", "--endpoints=127.0.0.1:23790", "put", "key", "value")

    def test_missing_proxy_is_named(self):
        (self.top / "etcd").rename(self.root / "etcd")
        with self.assertRaisesRegex(AssertionError, "cannot run /gatehouse-proxy: No such file"):
            self.empty.run("/etcd", "grpc-proxy", "start")

    def tls_cluster(self, hosts):
        certificates.make(self.root / "pki", ",".join(f"DNS:{name}" for name in [
            *hosts, containers.DOMAIN, f"*.{containers.DOMAIN}"]))
        run("chown", "-R", USER, self.root / "pki")
        flags = [f"--{side}{flag}" for side in ("", "peer-") for flag in (
            "cert-file=/pki/cert.pem", "key-file=/pki/key.pem", "trusted-ca-file=/pki/ca.pem", "client-cert-auth")]
        for name, address in hosts.items():
            self.start(name, dataclasses.replace(self.empty, network=address).argv(
                "etcd", f"--name={name}", *flags, "--tls-min-version=TLS1.3",
                "--listen-client-urls=https://0.0.0.0:2379", f"--advertise-client-urls=https://{name}:2379",
                "--listen-peer-urls=https://0.0.0.0:2380", f"--initial-advertise-peer-urls=https://{name}:2380",
                "--initial-cluster=" + ",".join(f"{peer}=https://{peer}:2380" for peer in hosts)))
        self.serve("proxy", "gatehouse-proxy", *TLS, "--endpoints=" + ",".join(f"{name}:2379" for name in hosts), port=23790)
        self.empty.run("etcdctl", "--endpoints=127.0.0.1:23790", "put", "key", "value")
        for name in hosts:
            self.assertEqual(self.empty.run("etcdctl", *TLS, f"--endpoints={name}:2379", "--command-timeout=30s", "get", "key"),
                             "key\nvalue\n")

    def test_peers_in_hosts_file_on_another_distribution(self):
        hosts = {f"m{i}": self.add_host() for i in range(3)}
        self.write("etc/hosts", "".join(f"{address} {name}\n" for name, address in hosts.items()))
        # With either of these in effect, there would be no name resolution or no ciphers.
        self.write("etc/nsswitch.conf", "hosts: mymachines resolve myhostname\n")
        self.write("usr/lib/ssl/openssl.cnf", "openssl_conf=a\n[a]\nalg_section=b\n[b]\ndefault_properties=fips=yes\n")
        self.tls_cluster(hosts)
        get = ("etcdctl", *TLS[1:], "--endpoints=https://m0:2379", "get", "key")
        with self.assertRaisesRegex(AssertionError, "--cacert is not given"):
            self.empty.run(*get)
        self.write("etc/pki/tls/certs/ca-bundle.crt", (self.root / "pki/ca.pem").read_text())
        self.assertEqual(self.empty.run(*get), "key\nvalue\n")

    def test_peers_in_dns(self):
        hosts = {f"m{i}": self.add_host() for i in range(3)}
        for name, address in hosts.items():
            self.publish(address, name)
        (self.root / "etc").mkdir()
        shutil.copy(self.resolv_conf, self.root / "etc")
        self.tls_cluster(hosts)
        self.assertEqual(self.empty.run("etcdctl", *TLS, f"--discovery-srv={containers.DOMAIN}", "get", "key"), "key\nvalue\n")


if __name__ == "__main__":
    containers.main()
