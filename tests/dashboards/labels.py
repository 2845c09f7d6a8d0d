"""Scrape jobs with the labels of the sample configuration, of the Helm chart, and of a ServiceMonitor without relabelings."""

import re
from collections.abc import Callable

import yaml  # type: ignore[import-untyped]

from tests.dashboards import support
from tests.dashboards.grafana import Json

MEMBER, PROXY = "member", "proxy"
PATHS = {MEMBER: "/metrics", PROXY: "/proxy/metrics"}
PORT_NAME = "metrics-port"
CHART_TEMPLATE = support.DASHBOARDS.parent / "packaging/chart/templates/monitoring.yaml"


def sample(system: str, role: str, targets: list[str]) -> Json:
    jobs = yaml.safe_load((support.DASHBOARDS / "prometheus/prometheus.yml").read_text())["scrape_configs"]
    job = jobs[role == PROXY]
    return job | {"job_name": f"{job['job_name']}-{system}", "static_configs": [{"targets": targets}]}


def service_monitor(system: str, role: str, targets: list[str]) -> Json:
    """The Prometheus Operator names the job after the Service. This is the chart's Service for a release named `system`."""
    service = f"{system}-gatehouse-{role}"
    return {"job_name": service, "metrics_path": PATHS[role], "static_configs": [
        {"targets": [target], "labels": {"namespace": "default", "service": service, "endpoint": PORT_NAME, "container": role,
                                         "pod": f"{service}-{index}", "__meta_kubernetes_pod_name": f"{service}-{index}"}}
        for index, target in enumerate(targets)]}


def chart(system: str, role: str, targets: list[str]) -> Json:
    """Applies the template's relabelings. tests/packages/chart_test.py checks the job names that Helm renders."""
    job = f"{'etcd' if role == MEMBER else 'gatehouse-proxy'}/default/{system}"
    rules = [re.sub(r"\{\{.*\}\}(?=\})", job, line).replace("Label", "_label")
             for line in re.findall(r"- (\{action: .*)", CHART_TEMPLATE.read_text())]
    return service_monitor(system, role, targets) | {"job_name": job, "relabel_configs": [yaml.safe_load(each) for each in rules]}


SCHEMES: tuple[Callable[[str, str, list[str]], Json], ...] = (sample, chart, service_monitor)
