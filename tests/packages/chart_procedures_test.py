#!/usr/bin/env tests/python
"""The procedures of docs/kubernetes.md as they are printed, an upgrade from the released chart, and the chart as a dependency."""

import base64
import json

import yaml

from tests.lib import cluster
from tests.packages import containers, controllers
from tests.packages.chroot import run

RELEASE = (cluster.ROOT / "tests/lib/latest_release").read_text().strip()
UNPACK_RELEASE = f"mkdir old; git -c safe.directory='*' -C {cluster.ROOT} archive {RELEASE} packaging/chart dashboards | tar -xC old"
WAIT = "--wait --wait-for-jobs"
UPGRADE = "helm upgrade gatehouse packaging/chart --reuse-values"
CTL = "kubectl exec gatehouse-member-0 -- gatehousectl --command-timeout=30s"


def blocks(heading: str) -> list[str]:
    section = (cluster.ROOT / "docs/kubernetes.md").read_text().split(f"# {heading}\n")[1].partition("\n##")[0]
    return [block.partition("\n")[2] for block in section.split("```")[1::2]]


class Procedures(controllers.Case):
    @classmethod
    def setUpClass(cls) -> None:
        cluster.oracle_bin()  # a download needs the machine's network
        super().setUpClass()

    def refuses(self, script: str, reason: str) -> None:
        self.assertRegex(self.shell(f"! {script}"), reason)

    def secrets(self) -> dict[str, dict]:
        return {name: secret["data"] for name, secret in self.items("secrets").items() if secret["type"] == "Opaque"}

    def rest(self, token: str, method: str, **fields: str) -> dict:
        body = json.dumps({name: base64.b64encode(value.encode()).decode() for name, value in fields.items()})
        return json.loads(self.shell(f"curl -sS --cacert ca.crt --cert tls.crt --key tls.key -H 'Authorization: {token}' "
                                     f"https://gatehouse.default.svc:2379/v3/kv/{method} -d '{body}'"))

    def log_in(self) -> str:
        for name, text in self.secret("gatehouse-client-web-tls").items():
            (self.work / name).write_text(text)
        return json.loads(self.shell(blocks("Passwords and REST")[1].replace("NAMESPACE", "default")))["token"]

    def test_etcd_snapshot_and_lost_majority(self) -> None:
        with cluster.EtcdCluster() as etcd:
            for command in ("put /web/old etcd", "user add root:secret", "user add web:PASSWORD", "role add web", "user grant-role web web",
                            "role grant-permission web readwrite --prefix /web/", "auth enable",
                            f"--user=root:secret snapshot save {self.work}/snapshot.db"):
                cluster.ctl(etcd[0], *command.split())
        (self.work / "values.yaml").write_text("image: {repository: registry.example/gatehouse}\nproxy: {enabled: true}")
        (restore,) = blocks("Start from a snapshot")
        *upload, start = restore.replace("snapshot.db", "<(head -c 16384 snapshot.db)").replace("=complete", "=failed").splitlines()
        self.shell("\n".join(upload))
        self.refuses(start, "has not succeeded")
        self.shell("helm uninstall gatehouse")
        self.shell(restore + blocks("Passwords and REST")[0])
        token = self.log_in()
        self.assertEqual(base64.b64decode(self.rest(token, "range", key="/web/old")["kvs"][0]["value"]), b"etcd")
        revision = int(self.rest(token, "put", key="/web/new", value="chart")["header"]["revision"])
        self.assertIn("permission denied", self.rest(token, "range", key="/other")["message"])
        self.assertIn("user name is empty", self.rest("", "range", key="/web/old")["message"])

        self.shell("kubectl exec gatehouse-member-2 -- gatehousectl get /web/new; rm snapshot.db\n"
                   "kubectl label pod gatehouse-member-{0,1} down=true")
        self.shell("kubectl delete pvc data-gatehouse-member-{0,1}; kubectl label pod gatehouse-member-{0,1} down-")
        self.shell(blocks("Lost majority")[0] + blocks("Restore")[0] + restore)
        answer = self.rest(self.log_in(), "range", key="/web/new")
        self.assertEqual(base64.b64decode(answer["kvs"][0]["value"]), b"chart")
        self.assertGreaterEqual(int(answer["header"]["revision"]), revision + 10**9)
        self.assertRegex(self.shell(f"{CTL} doctor || true"), "(?s)3 of 3 voters healthy.*ok +trust.*ok +authentication")

    def unpack_release(self) -> str:
        """Returns the tag of its image."""
        self.shell(UNPACK_RELEASE)
        return yaml.safe_load((self.work / "old/packaging/chart/Chart.yaml").read_text())["appVersion"] + "-nonroot"

    def test_a_pinned_image_gets_the_released_pods(self) -> None:
        def pods(chart: str, values: str) -> dict[str, dict]:
            objects = yaml.safe_load_all(self.shell(f"helm template gatehouse {chart} --set proxy.enabled=true,{values} 2>/dev/null"))
            return {each["kind"]: each["spec"]["template"] for each in objects if each and "template" in each.get("spec", {})}

        self.unpack_release()
        # With the state "new", the members also read the record of the first start.
        pinned = "image.tag=stable,member.initialClusterState=existing"
        expected = pods("old/packaging/chart", pinned)
        # The changes that the changelog lists. They use no flag or path that the released image lacks.
        (proxy,) = expected["DaemonSet"]["spec"]["containers"]
        next(each for each in proxy["env"] if each["name"] == "GATEHOUSE_PROXY_MIRROR_MAX_BYTES")["value"] = "128MiB"
        proxy["startupProbe"] = proxy["readinessProbe"] | {"periodSeconds": 2, "failureThreshold": 1800}
        proxy["readinessProbe"]["httpGet"] = {"path": "/livez", "port": "metrics"}
        self.assertEqual(pods("packaging/chart", pinned), expected)

    def test_members_that_lose_all_volumes_found_no_second_cluster(self) -> None:
        self.assertNotIn("helm.sh/hook", self.shell("helm template gatehouse packaging/chart"))  # they would be applied at once
        install = "helm install gatehouse packaging/chart"
        self.shell(f"{install}; {CTL} put key lost; kubectl label pod gatehouse-member-{{0,1,2}} down=true")
        self.shell("kubectl delete pvc data-gatehouse-member-{0,1,2}; kubectl label pod gatehouse-member-{0,1,2} down-")
        for ordinal in range(3):
            member = self.running[f"gatehouse-member-{ordinal}"].daemon
            self.wait(member, lambda member=member: "no member with data answers" in member.log())
        self.shell(blocks("Restore")[0])
        self.refuses(install, "restore.enabled.*delete secret gatehouse-started")
        self.assertNotIn("lost", self.shell(f"{blocks('Start again')[0]}{install} {WAIT}; {CTL} get key"))
        self.assertIn("gatehouse-started", self.secrets())

    def test_upgrades(self) -> None:
        for tag in {self.unpack_release(), "pinned"} - {f"{self.version}-nonroot"}:  # these stand in for the released image
            run("umoci", "tag", "--image", f"{self.layout}:{self.version}-nonroot", tag)
        self.shell(f"helm install gatehouse old/packaging/chart -f old/packaging/chart/values.yaml --set 'tls.clients={{app}}' "
                   f"{WAIT}; {CTL} put key kept")
        secrets = self.secrets() | {"gatehouse-started": {"state": base64.b64encode(b"existing").decode()}}
        self.shell("helm upgrade gatehouse $(packaging/pack-chart .) --reuse-values "
                   f"--set image.tag=pinned {WAIT}")
        first = self.running["gatehouse-member-0"]
        assert first.container
        self.assertEqual(first.container.environment["ETCD_INITIAL_CLUSTER_STATE"], "existing")
        self.shell(f"{UPGRADE} --set image.tag= {WAIT}")
        self.assertIsNot(self.running["gatehouse-member-0"], first)
        self.assertEqual(self.secrets(), secrets)
        self.assertIn("not changed", self.shell("kubectl logs $(kubectl get job -o name)"))
        self.refuses(f"{UPGRADE} --set nameOverride=other", "cannot be changed")

        two_ready = "kubectl wait --for=jsonpath={.status.readyReplicas}=2 statefulset/gatehouse-member --timeout=2m"
        self.shell("kubectl label pod gatehouse-member-0 down=true")
        self.shell(two_ready)
        self.refuses(f"{UPGRADE} --set member.cpu=400m", "gatehouse-member-0 is not ready")
        self.shell(f"{UPGRADE} --set tls.renewal=1")  # stops no pod
        pause, resume = blocks("Upgrade and uninstall")[0].splitlines()
        self.shell(f"{pause}\n{UPGRADE} --set member.cpu=400m; kubectl delete pod gatehouse-member-0")
        self.shell(f"kubectl wait --for=condition=ready pod/gatehouse-member-0 --timeout=2m\n{resume}\n"
                   "kubectl rollout status statefulset/gatehouse-member; kubectl label pod gatehouse-member-2 down=true")
        self.assertIn("kept", self.shell(f"{two_ready}; {UPGRADE} --set member.cpu=300m --dry-run=server >/dev/null; {CTL} get key"))

    def test_one_member_grows_and_meets_tls(self) -> None:
        plain = f"helm install gatehouse packaging/chart --set tls.enabled=false,auth.enabled=false {WAIT}"
        self.shell(f"{plain} --set member.replicas=1; {CTL} put key kept; {UPGRADE} --set member.replicas=3 {WAIT}")
        self.refuses(f"{UPGRADE} --set member.replicas=1", "lowered to 1")
        self.shell("helm uninstall gatehouse --wait")
        self.shell("helm install gatehouse packaging/chart")
        member = self.running["gatehouse-member-0"].daemon
        self.wait(member, lambda: "disagree about TLS" in member.log())
        self.refuses("kubectl exec gatehouse-member-0 -- gatehousectl doctor", "with TLS, but its stored peer URL is http:")
        self.refuses(f"{UPGRADE} --set tls.enabled=false,auth.enabled=false", "uninstall, which keeps them")
        self.shell("helm uninstall gatehouse --wait")
        self.assertIn("kept", self.shell(f"{plain}; {CTL} get key"))

    def test_two_aliases_with_an_overlay(self) -> None:
        (self.work / "parent/charts").mkdir(parents=True)
        (self.work / "parent/Chart.yaml").write_text(yaml.safe_dump({
            "apiVersion": "v2", "name": "parent", "version": "1.0.0",
            "dependencies": [{"name": "gatehouse", "version": self.version, "alias": alias} for alias in ("first", "second")]}))
        self.shell("packaging/pack-chart parent/charts")
        self.refuses("helm install gatehouse parent", "Set nameOverride")

        (self.work / "overlay.yaml").write_text(blocks("Names and pods")[0])
        for restore, count in (("false", 4), ("true", 3)):
            text = self.shell(f"helm template {'r' * 53} parent/charts/*.tgz -f overlay.yaml --set proxy.enabled=true,backup.to=s3://a/b "
                              f"--set restore.enabled={restore} | kubectl create --dry-run=server -o yaml -f -")
            objects = [item for document in yaml.safe_load_all(text) for item in document.get("items", [document])]
            specs = [item["spec"].get("jobTemplate", item)["spec"] for item in objects if "spec" in item]
            pods = [spec["template"] for spec in specs if "template" in spec]
            self.assertEqual([(pod["metadata"]["labels"]["team"], pod["spec"]["volumes"][-1]["name"],
                               pod["spec"]["containers"][0]["volumeMounts"][-1]["name"]) for pod in pods], [("shop", "s3-ca", "s3-ca")] * count)
            self.assertNotRegex(text, "runAsUser|runAsGroup|fsGroup:")

        one, assigned = {"member": {"replicas": 1}}, dict.fromkeys(("runAsUser", "fsGroup"), 1000680000)
        (self.work / "parent/values.yaml").write_text(json.dumps({
            "first": one, "second": one | {"nameOverride": "second", "podOverlay": {"spec": {"securityContext": assigned}}}}))
        second = "kubectl exec gatehouse-second-member-0 -- gatehousectl"
        self.assertNotIn("mine", self.shell(f"helm install gatehouse parent {WAIT}; {CTL} put key mine; {second} get key"))
        self.shell("helm uninstall gatehouse --wait")
        names = [*self.secrets(), *self.items(controllers.CLAIMS)]
        self.shell(blocks("Upgrade and uninstall")[1])
        self.assertCountEqual([*self.secrets(), *self.items(controllers.CLAIMS)], [name for name in names if "second" in name])


if __name__ == "__main__":
    containers.main()
