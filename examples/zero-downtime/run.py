#!/usr/bin/env python3
"""Takes a group of application hosts through its whole life with the manual's commands, behind nginx and HAProxy.

Exits with 1 if a request fails or an alert remains. Run it as root; all traffic stays in a private network. See README.md.
"""

import argparse
import contextlib
import json
import pathlib
import shutil
import sys
import textwrap
import time
import urllib.parse

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

from clients import Client, get
from hosts import GATEWAY, Host, Image, prepared

from tests.guest import application, manual
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server

PAGE = "hosts.md"
WARM_UP = "12s"
OUTAGE_S = 60
DEAD_HOST_S = 20
HUNG_HOST_S = 25
LEASE_S = 15 + 5  # --services-ttl, and time for a lease to expire


def show(host: Image, script: str) -> str:
    print(textwrap.indent(script.strip(), f"  {host.name}# "), flush=True)
    return script


def run(host: Image, script: str) -> None:
    host.run(show(host, script))


def follow(host: Image, page: str, heading: str) -> None:
    print(f'  {host.name}: docs/{page}, "{heading}"', flush=True)
    manual.follow(host, page, heading)


class Site:
    def __init__(self, debian: pathlib.Path, work: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.debian, self.work, self.stack = debian, work, stack
        self.members = [self.boot(number) for number in (1, 2, 3)]
        self.workstation, self.monitor, self.edge = self.members[0], self.members[1], self.boot(4)
        self.clones: list[Host] = []
        self.load = contextlib.ExitStack()  # ends before the hosts do
        self.clients = [Client("nginx", self.edge.address, 80), Client("HAProxy", self.edge.address, 8000)]

    def boot(self, number: int, image: Image | None = None) -> Host:
        host = Host(self.debian, self.work, number, image)
        self.stack.enter_context(host.running("debian" if image else host.name))
        host.wait_for("systemctl is-system-running --wait")
        return host

    def settle(self, hosts: list[Host], version: int) -> None:
        """Waits until both load balancers use exactly these hosts."""
        answers = {f"{host.address} {version}" for host in hosts}
        wait_for(lambda: all(client.recent_answers() == answers for client in self.clients), f"the answers {sorted(answers)}")

    def query(self, expression: str) -> list[dict[str, str]]:
        page = wait_for(lambda: get(self.monitor.address, 9090, "/api/v1/query?query=" + urllib.parse.quote(expression)), "Prometheus")
        return [series["metric"] for series in json.loads(page)["data"]["result"]]

    def expect_fleet(self) -> None:
        """Waits until the tool lists, and Prometheus scrapes, exactly the running application hosts."""
        addresses = sorted(host.address for host in (self.edge, *self.clones))
        wait_for(lambda: sorted(each["instance"].split(":")[0] for each in self.query('up{group!=""} == 1')) == addresses
                 and not self.query("up == 0"), "Prometheus's targets", 120)
        listed = json.loads(self.edge.run("gatehousectl service hosts -w json"))["hosts"]
        assert sorted((each["address"], each["state"]) for each in listed) == [(each, "healthy") for each in addresses], listed

    def set_up(self) -> None:
        """Set up the cluster and Prometheus"""
        bucket = S3Server(address=(GATEWAY, 0))
        self.stack.callback(bucket.stop)
        self.workstation.write("s3.env", "".join(f"{name}={value}\n" for name, value in bucket.environment.items() if value))
        install, commands = manual.blocks("production.md", "Set up")
        for host in self.members:
            run(host, install)
        run(self.workstation, commands)
        follow(self.monitor, "production.md", "Alerts")

    def balance(self) -> None:
        """Set up the load balancers, in a group without services"""
        run(self.workstation, f"gatehouse-setup --bundles cluster --group edge\nscp cluster/group-edge.tar {self.edge.address}:")
        run(self.workstation, manual.command("templates.md", "An nginx fragment", "cluster/ctl"))
        run(self.edge, manual.blocks(PAGE, "Install")[0].replace("group-web", "group-edge"))
        self.edge.write("/etc/nginx/conf.d/no-retries.conf", "proxy_next_upstream off;\n")
        self.edge.write("/etc/haproxy/haproxy.cfg", pathlib.Path(__file__).with_name("haproxy.cfg").read_text())
        run(self.edge, "systemctl start nginx haproxy")
        for heading in ("With the packaged systemd unit", "An nginx fragment"):
            follow(self.edge, "templates.md", heading)

    def join(self) -> None:
        """Build an image, and boot three clones. The requests begin once the first one serves"""
        run(self.workstation, *manual.blocks(PAGE, "Create a group"))
        image = Image(self.debian, self.work, 0)
        image.name = "image"
        shutil.copy(self.workstation.root / "root/cluster/group-web.tar", image.root / "root")
        run(image, *manual.blocks(PAGE, "Install"))
        follow(image, PAGE, "Declare a service")
        application.install(image, WARM_UP)
        self.clones.append(self.boot(11, image))
        wait_for(lambda: all(client.request() == "10.0.0.11 1" for client in self.clients), "the first clone")
        for client in self.clients:
            self.load.enter_context(client)
        self.clones += [self.boot(number, image) for number in (12, 13)]
        self.settle(self.clones, 1)
        self.expect_fleet()

    def copy_release(self, version: int, warm_up: str = WARM_UP) -> None:
        for host in self.clones:
            application.copy_release(host, version, warm_up)

    def deploy(self) -> None:
        """Roll out release 2"""
        self.copy_release(2)
        run(self.workstation, *manual.blocks(PAGE, "Deploy"))
        self.settle(self.clones, 2)

    def deploy_broken(self) -> None:
        """Roll out a release that never becomes healthy, and repair the one host that it reaches"""
        self.copy_release(3, "infinity")
        self.workstation.expect_failure(show(self.workstation, *manual.blocks(PAGE, "Deploy")), "is not healthy")
        self.settle(self.clones[1:], 2)
        self.copy_release(2)
        run(self.clones[0], manual.blocks("services.md", "Draining")[0])
        self.settle(self.clones, 2)

    def reboot(self) -> None:
        """Reboot a host"""
        host = self.clones[1]
        host.reboot(show(host, manual.command(PAGE, "Reboot and scale in", "systemctl reboot")))
        self.settle(self.clones, 2)

    def upgrade(self) -> None:
        """Upgrade the proxies"""
        for host in (self.edge, *self.clones):
            old = host.unit("gatehouse-proxy", "MainPID")
            run(host, manual.command(PAGE, "Install", "apt install") + " --reinstall")
            host.wait_for(f"test ! -e /proc/{old}")
            host.expect(f"stat -c %U /proc/{host.unit('gatehouse-proxy', 'MainPID')}", "gatehouse-proxy")
        self.settle(self.clones, 2)

    def stop_members(self) -> None:
        # Graceful stops would pass the leadership on, often enough for an alert that lasts 15 minutes.
        for host in self.members:
            run(host, "systemctl kill --signal=KILL gatehouse-member; systemctl stop gatehouse-member")

    def start_members(self) -> None:
        for host in self.members:
            run(host, "systemctl start --no-block gatehouse-member")
        self.workstation.wait_for("cluster/ctl endpoint health")
        time.sleep(LEASE_S)
        self.settle(self.clones, 2)
        self.expect_fleet()

    def outage(self) -> None:
        """Stop the cluster for a minute"""
        self.stop_members()
        time.sleep(OUTAGE_S)
        self.start_members()

    def set_route_to_members(self, hosts: list[Host], action: str) -> None:
        for host in hosts:
            run(host, "; ".join(f"ip route {action} blackhole {member.address}" for member in self.members))

    def cut_off(self) -> None:
        """Cut two of the three hosts off from the members for a minute"""
        self.set_route_to_members(self.clones[1:], "add")
        deadline = time.monotonic() + OUTAGE_S
        while time.monotonic() < deadline:
            assert self.resolved() == {host.address for host in self.clones}
            self.settle(self.clones, 2)
            time.sleep(1)
        self.edge.expect("gatehousectl service list --cluster --state lost | wc -l", "2")
        self.set_route_to_members(self.clones[1:], "del")
        self.expect_fleet()

    def resolved(self) -> set[str]:
        return set(self.edge.run("busybox nslookup -type=a web.cluster.local 127.0.0.1:1053 | sed -n 's/^Address: //p'").split())

    def allow_retries(self) -> None:
        """Let the load balancers try another host, because a host that fails cannot drain first"""
        run(self.edge, """echo 'proxy_read_timeout 2s;' > /etc/nginx/conf.d/no-retries.conf
sed -i -e 's/timeout connect .*/timeout connect 500ms/' -e 's/timeout server .*/timeout server 2s/' \\
  -e 's/retries 0.*/retries 2\\n  option redispatch 1\\n  retry-on all-retryable-errors/' /etc/haproxy/haproxy.cfg
systemctl reload nginx""")
        self.clients[1].paused(lambda: run(self.edge, "systemctl restart haproxy"))
        self.settle(self.clones, 2)

    def hang(self) -> None:
        """Let a host hang"""
        host = self.clones[0]
        assert host.address in self.resolved()
        with host.hanging():
            wait_for(lambda: host.address not in self.resolved(), "the hung host to leave DNS", HUNG_HOST_S)
        wait_for(lambda: host.address in self.resolved(), "the host to return")
        # nginx gets the host back later than DNS does. Until then, the next step would cut the power of its only server.
        self.settle(self.clones, 2)

    def power_cut(self) -> None:
        """Cut the power of a host"""
        host = self.clones[-1]
        assert host.address in self.resolved()
        host.cut_power()
        wait_for(lambda: host.address not in self.resolved(), "the dead host to leave DNS", DEAD_HOST_S)
        self.settle(self.clones[:-1], 2)

    def scale_in(self) -> None:
        """Switch off a host for good"""
        host = self.clones.pop()
        host.attempt(show(host, manual.command(PAGE, "Reboot and scale in", "systemctl poweroff")))
        wait_for(lambda: host.process and host.process.poll() is not None, "the host to be off")
        time.sleep(LEASE_S)
        self.settle(self.clones, 2)
        self.expect_fleet()

    def check_alerts(self) -> None:
        """Wait until no alert is firing or pending"""
        assert "GatehouseHostLost" in get(self.monitor.address, 9090, "/api/v1/rules")
        deadline = time.monotonic() + 360  # the rates of errors cover five minutes
        while alerts := self.query("ALERTS"):
            assert time.monotonic() < deadline, alerts
            time.sleep(1)
        assert not self.query('count_over_time(ALERTS{alertname=~"GatehouseHostLost|GatehouseServiceDown", alertstate="firing"}[1h])')

    def restore(self) -> None:
        """Lose all members' data, and restore the backup"""
        self.stop_members()
        for host in self.members:
            run(host, """set -a; . /etc/default/gatehouse-member; cd /var/lib/gatehouse; rm -r default
runuser -u gatehouse -- gatehousectl backup restore $ETCD_BACKUP_TO --data-dir default --name $ETCD_NAME \\
  --initial-cluster $ETCD_INITIAL_CLUSTER --initial-cluster-token $ETCD_INITIAL_CLUSTER_TOKEN \\
  --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS""")
        self.start_members()

    def play(self) -> None:
        with self.load:
            for step in (self.set_up, self.balance, self.join, self.deploy, self.deploy_broken, self.reboot, self.upgrade, self.outage,
                         self.cut_off, self.scale_in, self.check_alerts, self.restore, self.allow_retries, self.hang, self.power_cut):
                print(f"{time.strftime('%X')} {step.__doc__}", flush=True)
                step()
        print(f"\n{'':10}{'requests':>10}{'failed':>8}")
        for client in self.clients:
            print(f"{client.name:10}{client.sent:10}{client.failed:8}")
        if any(client.failed for client in self.clients):
            raise RuntimeError("requests failed")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin", help="the directory of Gatehouse's programs")
    try:
        with prepared(parser.parse_args().bin) as (debian, work), contextlib.ExitStack() as stack:
            Site(debian, work, stack).play()
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        return cluster.SKIPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())
