#!/usr/bin/env tests/python
"""Each way to deploy includes every dashboard and rule file. tests/packages checks the packages."""

import pathlib
import shutil
import subprocess
import unittest

import yaml  # type: ignore[import-untyped]

from tests.dashboards import support

EXAMPLES = support.DASHBOARDS.parent / "examples"
MONITORING = EXAMPLES / "monitoring"
BOARDS = sorted((support.DASHBOARDS / "grafana").glob("*.json"))


class Shipping(unittest.TestCase):
    def test_sample_configuration(self) -> None:
        config = yaml.safe_load((support.DASHBOARDS / "prometheus/prometheus.yml").read_text())
        self.assertCountEqual(config["rule_files"], [path.name for path in support.RULES])

    def test_prometheus_accepts_the_examples(self) -> None:
        for name in ("prometheus-compose.yml", "prometheus-kubernetes.yml"):
            config = yaml.safe_load((MONITORING / name).read_text())
            for job in config["scrape_configs"]:
                job.pop("kubernetes_sd_configs", None)  # Debian builds Prometheus without Kubernetes discovery
            (support.WORK / name).write_text(yaml.safe_dump(config))
            subprocess.run([support.prometheus_bin() / "promtool", "check", "config", support.WORK / name], check=True)

    def test_compose(self) -> None:
        services = yaml.safe_load((MONITORING / "compose.yml").read_text())["services"]
        mounts = {volume.split(":")[1]: (EXAMPLES / volume.split(":")[0]).resolve(strict=True)
                  for service in services.values() for volume in service["volumes"]}
        config = yaml.safe_load(mounts["/etc/prometheus/prometheus.yml"].read_text())
        rules, = map(pathlib.Path, config["rule_files"])
        self.assertCountEqual(mounts[str(rules.parent)].glob(rules.name), support.RULES)
        provider, = yaml.safe_load(mounts["/etc/grafana/provisioning/dashboards/gatehouse.yml"].read_text())["providers"]
        self.assertCountEqual(mounts[provider["options"]["path"]].iterdir(), BOARDS)
        hosts = [target.partition(":")[0] for job in config["scrape_configs"] for target in job["static_configs"][0]["targets"]]
        self.assertCountEqual(hosts, yaml.safe_load((EXAMPLES / "docker-compose.yml").read_text())["services"].keys())

    def test_kubernetes_jobs_select_the_metrics_ports(self) -> None:
        jobs = yaml.safe_load((MONITORING / "prometheus-kubernetes.yml").read_text())["scrape_configs"]
        for job, file in zip(jobs, ("members.yaml", "proxies.yaml"), strict=True):
            pod, = (each["spec"]["template"] for each in yaml.safe_load_all((EXAMPLES / "kubernetes" / file).read_text())
                    if "template" in each.get("spec", {}))
            name, port = (rule["regex"] for rule in job["relabel_configs"] if rule.get("action") == "keep")
            self.assertEqual(name, pod["metadata"]["labels"]["app.kubernetes.io/name"])
            self.assertEqual(port, pod["metadata"]["annotations"]["prometheus.io/port"])
            self.assertIn(int(port), [each["containerPort"] for each in pod["spec"]["containers"][0]["ports"]])

    @unittest.skipUnless(shutil.which("kubectl"), "kubectl is not installed")
    def test_config_maps(self) -> None:
        maps = yaml.safe_load_all(subprocess.check_output(["kubectl", "kustomize", support.DASHBOARDS]))
        self.assertCountEqual([name.removeprefix("gatehouse-") for each in maps for name in each["data"]],
                              [path.name for path in (*support.RULES, *BOARDS)])


if __name__ == "__main__":
    support.main()
