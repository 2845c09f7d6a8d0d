#!/usr/bin/env python3
"""Runs HAProxy, nginx and Prometheus on three hosts through a deployment, a proxy upgrade and a restore.

Exits with 1 if a request fails. Run it as root; all traffic stays in private network namespaces. See README.md.
"""

import argparse
import base64
import json
import pathlib
import sys
import tempfile
import time
import urllib.parse

sys.dont_write_bytecode = True

from hosts import DEFAULT_PROGRAMS, HAPROXY, PROMETHEUS, Client, Host, prepare, three_hosts, wait_for

SERVICES_TTL_S = 15  # the default of --services-ttl
CTL = "gatehousectl --user root:root-password"
READER = {"Authorization": "Basic " + base64.b64encode(b"reader:reader-password").decode()}


class Site:
    def __init__(self, hosts: list[Host]) -> None:
        self.hosts = hosts
        self.one, self.two, self.three = hosts
        self.versions = dict.fromkeys(hosts, 1)  # of the hosts that should receive traffic
        self.haproxy = Client("HAProxy", self.one, 80)
        self.nginx = Client("nginx", self.two, 80)
        self.api = Client("proxy API", self.three, 23790, "/services", READER)

    def member_flags(self, host: Host, data: str) -> str:
        peers = ",".join(f"{each.name}=http://{each.address}:2380" for each in self.hosts)
        return f"--name {host.name} --data-dir {data} --initial-cluster {peers} --initial-advertise-peer-urls http://{host.address}:2380"

    def start_members(self, data: str) -> None:
        for host in self.hosts:
            host.start("member", "gatehouse-member", *self.member_flags(host, data).split(),
                       f"--listen-peer-urls=http://{host.address}:2380", "--listen-client-urls=http://0.0.0.0:2379",
                       f"--advertise-client-urls=http://{host.address}:2379")
        wait_for(lambda: all(host.get(2379, "/health") for host in self.hosts), "the members")

    def enable_authentication(self) -> None:
        for user, permission in (("root", None), ("proxy", "readwrite"), ("reader", "read")):
            self.one.run(f"gatehousectl user add {user}:{user}-password")
            self.one.run(f"gatehousectl role add {user}")
            self.one.run(f"gatehousectl user grant-role {user} {user}")
            for prefix in ("/skydns/", "/skydns-status/", "/skydns-hosts/") if permission else ():
                self.one.run(f"gatehousectl role grant-permission {user} --prefix {permission} {prefix}")
        self.one.run("gatehousectl auth enable")

    def start(self) -> None:
        print("Start a cluster with authentication, the proxies and their consumers")
        self.start_members("data")
        self.enable_authentication()
        self.one.install("haproxy.cfg")
        self.two.install("templates.yaml", into="services.d")
        self.three.install("prometheus.yml")
        for host in self.hosts:
            for file in ("proxy.yaml", "common.conf", "web.conf"):
                host.install(file)
            host.start_nginx("web")
            host.start("proxy", "gatehouse-proxy", "--config-file=proxy.yaml")
        wait_for((self.two.directory / "balancer.conf").exists, "the rendered configuration")
        self.one.start("haproxy", HAPROXY, "-db", "-f", "haproxy.cfg")
        self.two.start_nginx("balancer")
        self.three.start("prometheus", PROMETHEUS, "--config.file=prometheus.yml", "--storage.tsdb.path=metrics")
        wait_for(lambda: self.one.get(80) and self.two.get(80) and self.three.get(9090, "/-/ready"), "the consumers")
        if self.three.get(23790, "/services"):
            raise RuntimeError("the services can be listed without credentials")

    def settle(self) -> None:
        """Waits until both load balancers and Prometheus use exactly the expected hosts."""
        answers = {f"{host.name} {version}" for host, version in self.versions.items()}
        for client in (self.haproxy, self.nginx):
            wait_for(lambda client=client: client.recent_answers() == answers, f"{client.name} to use {sorted(answers)}")
        wait_for(lambda: self.targets() == {f"{host.address}:8080" for host in self.versions}, "Prometheus's targets")

    def targets(self) -> set[str]:
        active = json.loads(self.three.get(9090, "/api/v1/targets"))["data"]["activeTargets"]
        return {target["labels"]["instance"] for target in active if target["scrapePool"] == "web"}

    def query(self, expression: str) -> int:
        result = json.loads(self.three.get(9090, "/api/v1/query?query=" + urllib.parse.quote(expression)))["data"]["result"]
        return int(result[0]["value"][1]) if result else 0

    def deploy(self) -> None:
        print("Deploy version 2 of the application, one host at a time")
        for host in self.hosts:
            host.run("gatehousectl --user proxy:proxy-password service drain web")
            del self.versions[host]
            self.settle()
            host.kill("web")
            host.install("web.conf", version=2)
            host.start_nginx("web")
            host.run("gatehousectl --user proxy:proxy-password service resume web --wait")
            self.versions[host] = 2
            self.settle()

    def upgrade(self) -> None:
        print("Upgrade the proxies")
        for host in self.hosts:
            print("  " + host.run("gatehouse-proxy upgrade"), end="")
            wait_for(lambda host=host: not host.daemons["proxy"].alive(), "the old process to exit")

    def restore(self) -> None:
        print("Lose all members, and restore the snapshot from before the deployment")
        for host in self.hosts:
            host.kill("member")
        for host in self.hosts:
            host.run(f"gatehousectl snapshot restore ../backup.db {self.member_flags(host, 'restored')}")
        self.start_members("restored")

    def play(self) -> None:
        with self.haproxy, self.nginx:
            self.settle()
            self.one.run(f"{CTL} snapshot save ../backup.db")
            with self.api:  # only members can authorize these requests, so they stop before the restore
                self.deploy()
                self.upgrade()
            self.restore()
            print("Wait until the restored leases would have expired: the services must stay registered")
            time.sleep(SERVICES_TTL_S + 5)
            if len(json.loads(self.three.get(23790, "/services", READER))) != len(self.hosts):
                raise RuntimeError("a service was lost in the restore")
            self.settle()
            wait_for(lambda: self.query("count(web_version == 2)") == len(self.hosts), "Prometheus to see version 2")

    def report(self) -> None:
        rows = [(client.name, client.sent, client.failed) for client in (self.haproxy, self.nginx, self.api)]
        rows.append(("Prometheus scrapes", self.query("sum(count_over_time(up[1h]))"),
                     self.query("sum(count_over_time(up[1h]) - sum_over_time(up[1h]))")))
        print(f"\n{'':20}{'requests':>10}{'failed':>8}")
        for name, sent, failed in rows:
            print(f"{name:20}{sent:10}{failed:8}")
        if any(failed or not sent for _, sent, failed in rows):
            raise RuntimeError("requests failed")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=DEFAULT_PROGRAMS, help="the directory of Gatehouse's programs")
    prepare(parser.parse_args().bin)
    with tempfile.TemporaryDirectory() as work, three_hosts(pathlib.Path(work)) as hosts:
        site = Site(hosts)
        site.start()
        site.play()
        site.report()


if __name__ == "__main__":
    main()
