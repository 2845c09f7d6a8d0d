#!/usr/bin/env tests/python
"""packaging/chart: Helm installs it in a real API server, and the stored pods run through upgrades, a reinstall and a restore.

The test plays the controllers, the kubelet, the cluster's DNS and cert-manager.
"""

import json
import re

import yaml

from tests.lib import cluster, s3_server
from tests.packages import containers, control_plane, workloads
from tests.packages.chroot import run
from tests.packages.workloads import MEMBERS, PROXIES

CHART = cluster.ROOT / "packaging/chart"
CUSTOM_KINDS = {"Issuer": "cert-manager.io", "Certificate": "cert-manager.io",
                "ServiceMonitor": "monitoring.coreos.com", "PrometheusRule": "monitoring.coreos.com"}
LOGIN = ("--user=app:secret", "--dial-timeout=30s")


class Chart(workloads.Case):
    def setUp(self):
        super().setUp()
        self.kubectl("label", "namespace/default", "pod-security.kubernetes.io/warn=restricted")

    def helm(self, *words):
        return run(self.tools / "helm", *words,
                   env={"HOME": str(self.work), "KUBECONFIG": f"{self.node}/etc/kubernetes/super-admin.conf"})

    def deploy(self, *values, chart=CHART):
        """The API server warns about unknown fields and about pods that are not restricted. Nothing here runs hooks."""
        output = self.helm("upgrade", "--install", "--reuse-values", "--no-hooks", "gatehouse", chart,
                           *(f"--set={value}" for value in values))
        self.assertNotRegex(output, "(?i)warning|unknown field")

    def refuses(self, value, reason):
        with self.assertRaisesRegex(AssertionError, f"(?s)\nError: .*{reason}"):
            self.deploy(value)

    def objects(self, kind):
        return {item["metadata"]["name"]: item for item in self.get(kind)["items"]}

    def secrets(self):
        return {name: secret["data"] for name, secret in self.objects("secrets").items() if name.startswith("gatehouse-")}

    def start_job(self):
        ((name, job),) = self.objects("jobs").items()
        return self.start_pod(name, job["spec"]["template"]["spec"])

    def finish(self, job):
        self.assertEqual(job.daemon.process.wait(120), 0)
        return job.daemon.log()

    def certificate(self, name):
        """Gives the client the files of a Secret, and returns their flags."""
        for key, value in self.secret(f"gatehouse-{name}-tls").items():
            (self.work / f"{name}-{key}").write_text(value)
        return f"--cacert=/client/{name}-ca.crt", f"--cert=/client/{name}-tls.crt", f"--key=/client/{name}-tls.key"

    def start_secured(self):
        job = self.start_job()  # must wait for the members
        self.start_cluster(*self.certificate("client-app"), *LOGIN)
        self.assertIn("enabled authentication", self.finish(job))
        for command in ("role add app", "role grant-permission app readwrite --prefix step/", "user add app:secret",
                        "user grant-role app app"):
            self.ctl(*command.split())
        return self.settle("created")

    def restart_cluster(self):
        written = self.written
        for pod in (self.proxy, *self.pods.values()):
            containers.stop(pod.daemon)
        self.start_cluster(*self.certificate("client-app"), *LOGIN)
        self.written = written

    def check_access(self):
        self.publish(self.pods[0].address, "gatehouse")
        authority, *app = self.certificate("client-app")
        member = ("etcdctl", "--endpoints=gatehouse.default.svc:2379", authority)
        self.assertIn("done", self.client.run(*member, *app, "get", "step/created"))
        for flags, reason in ((app, "permission denied"), (self.certificate("proxy")[1:], "permission denied"), ((), "no --cert")):
            with self.assertRaisesRegex(AssertionError, reason):
                self.client.run(*member, *flags, "get", "other")
        self.certificate("peer")
        with self.assertRaisesRegex(AssertionError, "verification failed"):
            run("openssl", "verify", "-CAfile", self.work / "peer-ca.crt", self.work / "client-app-tls.crt")
        password = self.proxy.container.environment["GATEHOUSE_PROXY_PASSWORD"]
        for prefix in ("/skydns/", "/skydns-status/", "/skydns-hosts/"):
            self.client.run(*member, *app, f"--user=proxy:{password}", "--dial-timeout=30s", "del", "--prev-kv", f"{prefix}absent")

    def test_life_cycle(self):
        values = ("proxy.enabled=true", "tls.clients={app}")
        self.deploy(*values)
        self.start_secured()
        self.check_from_another_namespace()

        secrets, template = self.secrets(), self.get(MEMBERS)["spec"]["template"]
        self.deploy("member.replicas=4")
        self.assertEqual((self.secrets(), self.get(MEMBERS)["spec"]["template"]), (secrets, template))
        self.assertIn("not changed", self.finish(self.start_job()))
        self.deploy("tls.renewal=1")
        self.assertCountEqual([name for name, data in self.secrets().items() if data == secrets[name]],
                              ["gatehouse-client-ca", "gatehouse-peer-ca", "gatehouse-proxy-password"])
        self.start_member(3)  # with renewed certificates, among members with the old ones
        ids = self.settle("scaled")
        self.wait(self.proxy.daemon, lambda: "gatehouse-member-3" in self.proxy.daemon.log())
        self.deploy("member.replicas=3")
        containers.stop(self.pods.pop(3).daemon)
        self.ctl("member", "remove", f"{ids.pop(3):x}")

        secrets = self.secrets()
        self.helm("uninstall", "gatehouse")
        self.deploy(*values, "tls.renewal=1")
        self.assertEqual(self.secrets(), secrets)
        self.restart_cluster()
        self.assertEqual(self.settle("reinstalled"), ids)

    def test_argo_cd_keeps_what_helm_keeps(self):
        self.deploy("restore.enabled=true", "restore.from=s3://bucket/prod")
        for kind in ("persistentvolumeclaims", "secrets"):
            annotations = [each["metadata"].get("annotations", {}) for each in self.objects(kind).values()]
            self.assertEqual({each.get("argocd.argoproj.io/sync-options") for each in annotations if "helm.sh/resource-policy" in each},
                             {"Prune=false,Delete=false"})

    def test_restore(self):
        s3 = s3_server.S3Server(address=(containers.GATEWAY, 0))
        self.addCleanup(s3.stop)
        self.kubectl("create", "secret", "generic", "s3", *(f"--from-literal={name}={value}" for name, value in s3.environment.items()))
        values = ("proxy.enabled=true", "tls.clients={app}", f"backup.to=s3://{s3.bucket}/prod", "backup.secret=s3")
        self.deploy(*values)
        self.start_secured()
        self.lose_everything()
        for pod in [self.start_member(ordinal) for ordinal in range(3)]:
            self.wait(pod.daemon, lambda pod=pod: "over its own backup" in pod.daemon.log())
        for ordinal in range(3):
            containers.stop(self.pods.pop(ordinal).daemon)
        verify = self.get("cronjob/gatehouse-backup-verify")["spec"]["jobTemplate"]
        self.finish(self.start_pod("verify", verify["spec"]["template"]["spec"]))
        self.helm("uninstall", "gatehouse")
        self.kubectl("delete", "secrets", "-l", "app.kubernetes.io/instance=gatehouse")

        self.deploy(*values, "restore.enabled=true")
        self.assertEqual(self.get(MEMBERS)["spec"]["replicas"], 0)
        self.refuses("restore.enabled=false", "has not succeeded")
        self.finish(self.start_job())
        self.kubectl("patch", "job", *self.objects("jobs"), "--subresource=status", '--patch={"status": {"succeeded": 1}}')
        self.refuses("restore.enabled=false,restore.flags={--to-revision=2}", "the next restore")
        self.deploy("restore.enabled=false")
        self.restart_cluster()
        self.finish(self.start_job())
        self.settle("restored")
        self.check_access()
        self.assertRaises(AssertionError, self.helm, "rollback", "gatehouse", "1", "--timeout=3s")
        self.assertEqual(self.get(MEMBERS)["spec"]["replicas"], 3)
        self.helm("uninstall", "gatehouse")
        self.assertNotIn("deletionTimestamp", self.get("pvc/data-gatehouse-member-0")["metadata"])

    def define_custom_kinds(self):
        """The operators' schemas are not available, so these accept any field."""
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        (self.work / "kinds.yaml").write_text(yaml.safe_dump_all({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{kind.lower()}s.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]},
        } for kind, group in CUSTOM_KINDS.items()))
        self.kubectl("create", "-f", self.work / "kinds.yaml")
        self.kubectl("wait", "--for=condition=established", "crd", "--all")

    def issue_certificates(self):
        issuers = self.objects("issuers")
        for spec in sorted((item["spec"] for item in self.objects("certificates").values()), key=lambda spec: "isCA" not in spec):
            directory, flags = self.work / spec["secretName"], []
            directory.mkdir()
            if signer := issuers[spec["issuerRef"]["name"]]["spec"].get("ca"):
                ca = self.work / signer["secretName"]
                (directory / "ca.crt").write_text((ca / "tls.crt").read_text())
                usages = ",".join(f"{side}Auth" for side in ("client", "server") if f"{side} auth" in spec["usages"])
                flags = ["-CA", ca / "tls.crt", "-CAkey", ca / "tls.key", "-addext", "basicConstraints=CA:false",
                         "-addext", f"extendedKeyUsage={usages}"]
            if names := [f"{kind}:{name}" for kind, key in (("DNS", "dnsNames"), ("IP", "ipAddresses")) for name in spec.get(key, [])]:
                flags += ["-addext", f"subjectAltName={','.join(names)}"]
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", "tls.key",
                "-out", "tls.crt", "-subj", f"/O=gatehouse/CN={spec.get('commonName', '')}", *flags, cwd=directory)
            self.kubectl("create", "secret", "generic", directory.name, f"--from-file={directory}")

    def check_monitoring(self):
        source = cluster.ROOT / "dashboards"
        self.assertCountEqual(self.get("prometheusrule/gatehouse")["spec"]["groups"], [
            group for file in source.glob("prometheus/*.rules.yml") for group in yaml.safe_load(file.read_text())["groups"]])
        self.assertCountEqual([text for item in self.objects("configmaps").values() for text in item["data"].values()],
                              [file.read_text() for file in source.glob("grafana/*.json")])
        for name, pod, job in (("gatehouse-member", self.pods[0], "etcd"), ("gatehouse-proxy", self.proxy, "gatehouse-proxy")):
            monitor = self.get(f"servicemonitor/{name}")["spec"]
            (endpoint,) = monitor["endpoints"]
            (port,) = (port["targetPort"] for service in self.objects("services").values() for port in service["spec"]["ports"]
                       if monitor["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
                       and port["name"] == endpoint["port"])
            self.assertIn("gatehouse_build_info", control_plane.http_get(pod.address, port, endpoint["path"]))
            self.assertEqual(re.findall("etcd|gatehouse-proxy", endpoint["relabelings"][0]["replacement"]), [job])
            self.assertNotIn("unrecognized environment variable", pod.daemon.log())

    def test_options(self):
        self.define_custom_kinds()
        run(cluster.ROOT / "packaging/pack-chart", self.work)
        self.kubectl("create", "secret", "generic", "own", "--from-literal=password=-a:$(b)'\\\"")
        self.deploy("tls.source=cert-manager", "tls.clients={app}", "tls.passwordClients={web}", "auth.proxyPasswordSecret=own",
                    *(f"{option}.enabled=true" for option in ("proxy", "serviceMonitor", "alerts", "dashboards")),
                    chart=self.work / f"gatehouse-{self.version}.tgz")
        self.assertEqual(self.secrets(), {})
        nameless = self.get("certificate/gatehouse-client-web-tls")["spec"]
        self.assertEqual((nameless.get("commonName"), nameless["usages"]), (None, ["digital signature", "client auth"]))
        self.issue_certificates()
        self.start_secured()
        self.check_access()
        self.check_monitoring()

        self.helm("upgrade", "--no-hooks", "gatehouse", CHART, "--set=tls.source=secrets,proxy.enabled=true",
                  *(f"--set=tls.secrets.{name}=own-{name}" for name in ("peer", "member", "root", "proxy")))
        self.assertEqual(self.objects("certificates"), {})
        self.assertEqual({volume["name"]: volume["secret"]["secretName"] for workload in (MEMBERS, PROXIES)
                          for volume in self.get(workload)["spec"]["template"]["spec"]["volumes"] if "secret" in volume},
                         {f"{name}-tls": f"own-{name}" for name in ("peer", "member", "root", "proxy")})

    def check_defaults(self):
        members = self.get(MEMBERS)["spec"]
        pod, own = members["template"]["spec"], {"podSelector": members["selector"]}
        self.assertEqual(self.get("pdb/gatehouse-member")["spec"], {"maxUnavailable": 1, "selector": members["selector"]})
        self.assertEqual({rule["topologyKey"]: rule["labelSelector"] for rule in pod["topologySpreadConstraints"]},
                         dict.fromkeys(("kubernetes.io/hostname", "topology.kubernetes.io/zone"), members["selector"]))
        self.assertGreaterEqual(pod["topologySpreadConstraints"][0]["minDomains"], members["replicas"])
        self.assertEqual(pod["containers"][0]["resources"]["limits"], {"memory": "8Gi"})
        self.assertEqual(members["persistentVolumeClaimRetentionPolicy"]["whenDeleted"], "Retain")
        policy = self.get("networkpolicy/gatehouse-member")["spec"]
        admitted = {rule["ports"][0]["port"]: rule["from"] for rule in policy["ingress"]}
        self.assertEqual((policy["podSelector"], admitted[2380]), (members["selector"], [own]))
        (job,) = self.objects("jobs").values()
        (hook,) = (each for each in yaml.safe_load_all(self.helm("get", "hooks", "gatehouse")) if each and each["kind"] == "Job")
        jobs = [(each["spec"]["template"]["metadata"]["labels"], True) for each in (job, hook)]
        for labels, expected in (*jobs, ({"gatehouse-client": "true"}, True), ({}, False)):
            self.assertEqual(any(peer["podSelector"]["matchLabels"].items() <= labels.items() for peer in admitted[2379]), expected)

    def test_values(self):
        self.helm("lint", "--strict", CHART)
        for value in ("member.replica=5", "member.replicas=2", "member.quota=2GB", "member.quota=8Gi", "member.memory=1Gi",
                      "member.env.ETCD_DATA_DIR=/data", "tls.source=vault", "tls.source=secrets", "tls.enabled=false",
                      "proxy.enabled=yes", "backup.to=/backup", "restore.enabled=true", "restore.snapshot=-",
                      "tls.passwordClients={a},tls.clients={a}"):
            self.refuses(value, value.partition("=")[0].replace(".", ".*"))
        self.deploy("member.replicas=5")
        self.check_defaults()
        for value, reason in (("member.replicas=3", "one at a time"), ("member.storage=9Gi", "expand the claims"),
                              ("tls.enabled=false,auth.enabled=false", "peer URLs"), ("auth.enabled=false", "turned off"),
                              ("member.replicas=4,member.cpu=400m", "nothing else"),
                              ("restore.enabled=true,restore.from=s3://a", "running members")):
            self.refuses(value, reason)
        claim = self.get(MEMBERS)["spec"]["volumeClaimTemplates"][0] | {"metadata": {"name": "data-gatehouse-member-5"}}
        (self.work / "claim.json").write_text(json.dumps(claim))
        self.kubectl("create", "-f", self.work / "claim.json")
        self.refuses("member.cpu=400m", "member remove")
        self.kubectl("delete", "secret/gatehouse-peer-ca")
        self.refuses("tls.renewal=1,member.replicas=6", "Restore the CA")

        self.helm("uninstall", "gatehouse")
        (self.work / "values.json").write_text(json.dumps({
            "tls": {"enabled": False}, "auth": {"enabled": False}, "proxy": {"enabled": True},
            "member": {"quota": "256Mi", "env": {"ETCD_MAX_REQUEST_BYTES": 4000000}}}))
        self.helm("install", "--no-hooks", "gatehouse", CHART, "--values", self.work / "values.json")
        self.start_cluster()
        self.settle("created")
        self.assertEqual(self.pods[0].spec["resources"]["limits"], {"memory": "1Gi"})
        self.assertEqual(json.loads(self.ctl("endpoint", "status", "-w", "json"))[0]["Status"]["dbSizeQuota"], 256 << 20)


if __name__ == "__main__":
    containers.main()
