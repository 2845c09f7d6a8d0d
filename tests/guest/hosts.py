"""docs/hosts.md and the recipes of docs/templates.md. The first guest has the only member, and the second is an application host."""

import concurrent.futures

from tests.guest import application, manual
from tests.guest.installation import INSTALL, purge
from tests.guest.machine import Guest

PAGE = "hosts.md"
CTL = "cluster/ctl --dial-timeout=60s --command-timeout=60s"
REGISTERED = "gatehousectl service list | grep ':8080, registered'"
RECORDS = f"{CTL} get --prefix /skydns/local/cluster/web/"
TTL_S = 5


def hosts(member: Guest) -> None:
    host = Guest(member.disk, member.work, 2)
    try:
        host.power_on()
        for step in STEPS:
            print(f"  {step.__name__}", flush=True)
            step(member, host)
    except Exception:
        host.print_log()
        raise
    finally:
        host.discard()
    member.run("systemctl revert gatehouse-proxy")
    purge(member)
    member.run("rm -r cluster /srv/backup")


def install(member: Guest, host: Guest) -> None:
    member.run(f"{INSTALL}; gatehouse-setup --bundles cluster --backup-to /srv/backup {member.address}")
    member.run(f"gatehouse-setup --install cluster/{member.address}.tar; gatehouse-setup --init cluster")
    manual.follow(member, PAGE, "Create a group")
    host.provision("gatehouse-*.deb")
    member.run(f"scp cluster/group-web.tar {host.address}:")
    manual.follow(host, PAGE, "Install")
    application.install(host, "0")
    host.run("systemctl start web")
    manual.follow(host, PAGE, "Declare a service")
    host.wait_for(REGISTERED)


def deployment_user(_member: Guest, host: Guest) -> None:
    deploy = "runuser -u deploy --"
    host.run("useradd deploy")
    host.expect_failure(f"{deploy} gatehousectl service drain web", "user name is empty")
    host.run(manual.command(PAGE, "Declare a service", "adduser"))
    host.run("systemctl reload gatehouse-proxy; gatehouse-proxy upgrade")  # the socket must keep its group
    host.run(f"{deploy} gatehousectl service drain web --command-timeout 60s; {deploy} gatehousectl service resume web --wait")
    for secret in ("proxy.yaml", "tls/proxy.key"):
        host.expect_failure(f"{deploy} cat /etc/gatehouse/{secret}", "Permission denied")


def restart_of_the_proxy(member: Guest, host: Guest) -> None:
    host.edit_unit("gatehouse-proxy", "Environment=GATEHOUSE_PROXY_SERVICES_LINGER=2m")  # for an emulated start
    host.run("systemctl restart gatehouse-proxy")
    host.wait_for(REGISTERED)
    created = member.run(f"{RECORDS} -w fields | grep CreateRevision")
    host.run("systemctl restart gatehouse-drain gatehouse-proxy")
    host.wait_for(REGISTERED)
    member.expect(f"{RECORDS} -w fields | grep CreateRevision", created)


def seconds_between(host: Guest, boot: int, first: str, second: str) -> float:
    """Between the last lines of the journal with these texts."""
    lines = host.run(f"journalctl --sync; journalctl -b {boot} -o short-unix").splitlines()
    began, ended = ([float(line.split()[0]) for line in lines if text in line][-1] for text in (first, second))
    return ended - began


def reboot(member: Guest, host: Guest) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        rebooted = pool.submit(host.reboot)
        member.wait_for(f'records=$({RECORDS}); test -z "$records"')  # they would otherwise linger
        rebooted.result()
    host.expect("systemctl is-system-running --wait", "running")
    assert seconds_between(host, -1, "drained this host", "Stopping web.service") > TTL_S
    host.wait_for(REGISTERED)


def draining_unit(member: Guest, host: Guest) -> None:
    manual.follow(host, PAGE, "Drain whenever a unit stops")
    assert seconds_between(host, 0, "drained a local service", "Stopped web.service") > TTL_S
    assert host.address in member.run(RECORDS)
    host.run("systemctl kill --signal=KILL web")
    host.wait_for("systemctl is-failed web; gatehousectl service list --cluster | grep failing")
    host.run("systemctl start web")
    host.wait_for(REGISTERED)


def load_balancers(member: Guest, host: Guest) -> None:
    heading = "With the packaged systemd unit"
    member.run(manual.command("templates.md", "An nginx fragment", "cluster/ctl").replace("group-edge", "group-web"))
    host.run("systemctl start nginx haproxy")
    for recipe in (heading, "An nginx fragment", "An HAProxy configuration"):
        manual.follow(host, "templates.md", recipe)
    for port in (80, 8000):
        host.wait_for(f"curl -fsS -H 'Host: web.example.com' 127.0.0.1:{port} | grep -F {host.address}")
    member.run(f"{CTL} put /config/web/max-body nonsense")
    host.wait_for("journalctl -u nginx-check | grep client_max_body_size; grep 1m /etc/nginx/rendered/web.conf")
    member.run(f"{CTL} put /config/web/max-body 1")
    host.wait_for("curl -sS -H 'Host: web.example.com' -d large 127.0.0.1 | grep 413")
    host.expect_failure("runuser -u gatehouse-proxy systemctl stop nginx", "Failed to stop")
    host.run("rm /etc/gatehouse/services.d/{nginx,haproxy}.yaml; systemctl stop nginx haproxy")


def resolved(member: Guest, host: Guest) -> None:
    """The member's proxy stands in for the network's name server."""
    server = f"{member.address}:1053"
    member.edit_unit("gatehouse-proxy", f'Environment="DAEMON_ARGS=--dns-addr={server} --dns-zones=example.com --dns-public"')
    member.run(f"systemctl restart gatehouse-proxy; {CTL} put /skydns/com/example/other", b'{"host": "192.0.2.1"}')
    host.run(f"apt install systemd-resolved; systemctl reload dbus; systemctl restart systemd-resolved; resolvectl dns eth1 {server}")
    assert manual.follow(host, PAGE, "DNS through systemd-resolved").split() == [host.address, "web.cluster.local"]
    host.wait_for("getent ahostsv4 other.example.com | grep -F 192.0.2.1")


def nginx_by_name(member: Guest, host: Guest) -> None:
    """nginx exits if the name does not resolve when it starts."""
    host.write("/etc/nginx/conf.d/by-name.conf", "server { listen 81; location / { proxy_pass http://web.cluster.local:8080; } }\n")
    member.run(f"{CTL} put /skydns/local/cluster/web/static", f'{{"host": "{host.address}"}}'.encode())
    host.run("systemctl enable nginx")
    host.reboot()
    host.expect("systemctl is-system-running --wait; systemctl is-active nginx", "running\nactive")
    host.wait_for(f"curl -fsS 127.0.0.1:81 | grep -F {host.address}")
    host.run("systemctl disable --now nginx; rm /etc/nginx/conf.d/by-name.conf")
    member.run(f"{CTL} del /skydns/local/cluster/web/static")


def containers(member: Guest, host: Guest) -> None:
    host.run("""mkdir image; cp /bin/busybox image; echo container >image/healthz
        tar -cC image . | docker import -c 'CMD ["/busybox", "httpd", "-f", "-p", "8080"]' - web""")
    manual.follow(host, PAGE, "Containers on a bridge")
    member.wait_for(f"{RECORDS} | grep -F {host.address}:8081")
    host.expect("docker exec web-8081 /busybox wget -qO- http://web.cluster.local:8081/healthz", "container")
    host.wait_for("docker exec web-8081 /busybox nslookup -type=a other.example.com | grep -F 192.0.2.1")
    host.run("docker kill web-8081; systemctl stop docker.service containerd")
    member.wait_for(f"{CTL} get --prefix /skydns-status/ | grep -F :8081")


def reboot_in_an_outage(member: Guest, host: Guest) -> None:
    member.run("systemctl stop gatehouse-proxy gatehouse-member")
    host.reboot()
    host.expect("systemctl is-system-running --wait", "running")
    assert seconds_between(host, -1, "Stopping gatehouse-drain", "Stopped gatehouse-drain") < 40
    host.wait_for("curl -fsS http://web.cluster.local:8080")
    member.run("systemctl start gatehouse-member")
    host.wait_for(REGISTERED)


def remove(_member: Guest, host: Guest) -> None:
    host.run("apt purge gatehouse-proxy")
    host.expect("find /etc/gatehouse /etc/default /var/lib -maxdepth 2 -type f -path '*gatehouse*'", "/etc/gatehouse/services.d/web.yaml")


STEPS = (install, deployment_user, restart_of_the_proxy, reboot, draining_unit, load_balancers, resolved, containers, nginx_by_name,
         reboot_in_an_outage, remove)
