"""docs/production.md on three guests. The first is also the workstation, and the bucket is a mock on this machine."""

import concurrent.futures
import contextlib

from tests.guest import manual
from tests.guest.installation import purge
from tests.guest.machine import Guest
from tests.lib.s3_server import S3Server

PAGE = "production.md"
SERVICES = "gatehouse-member gatehouse-proxy"


def production(guest: Guest) -> None:
    hosts = [guest, *(Guest(guest.disk, guest.work, number) for number in (2, 3))]
    with contextlib.ExitStack() as stack:
        bucket = S3Server()
        stack.callback(bucket.stop)
        for host in hosts[1:]:
            stack.callback(host.discard)
            host.power_on()
        for host in hosts[1:]:
            host.provision("gatehouse-*.deb")
        for host in hosts:
            host.share_port(bucket.server_port)
        guest.write("s3.env", "".join(f"{name}={value}\n" for name, value in bucket.environment.items() if value))
        guest.run("chmod 600 s3.env")
        for step in (set_up, users, renew, restore_drill, alerts, lose_a_host, lose_the_majority):
            print(f"  {step.__name__}", flush=True)
            step(hosts)
    purge(guest)
    guest.run("rm -r cluster")


def follow(workstation: Guest, heading: str, page: str = PAGE) -> str:
    (block,) = manual.blocks(page, heading)
    return workstation.run(block)


def set_up(hosts: list[Guest]) -> None:
    install, commands = manual.blocks(PAGE, "Set up")
    assert len((install + commands).splitlines()) <= 5
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: host.run(install), hosts))
    *steps, doctor = commands.splitlines()
    for step in steps:
        hosts[0].run(step)
    report = hosts[0].run(doctor)
    assert report and all(line.startswith("ok") for line in report.splitlines()), report
    for host in hosts:
        host.wait_for("grep existing /etc/systemd/system/gatehouse-member.service.d/started.env")
        host.expect("find /etc/default/gatehouse* /etc/gatehouse/tls/*.key -perm /o=r", "")
        host.expect_failure("runuser -u gatehouse-proxy cat /etc/gatehouse/tls/peer.key", "Permission denied")


def users(hosts: list[Guest]) -> None:
    assert follow(hosts[0], "Users").endswith("OK")
    hosts[0].expect_failure("gatehousectl --endpoints https://10.0.0.2:2379 --cacert cluster/pki/ca.crt --command-timeout 60s "
                            "--cert cluster/pki/client-app.crt --key cluster/pki/client-app.key put /other x", "permission denied")


def renew(hosts: list[Guest]) -> None:
    stored = "openssl x509 -noout -serial -in /etc/gatehouse/tls/member.crt"
    before = [(host.unit(SERVICES, "MainPID"), host.run(stored)) for host in hosts]
    follow(hosts[0], "Renew certificates", "credentials.md")
    for host, (pids, serial) in zip(hosts, before, strict=True):
        assert host.run(stored) != serial
        host.wait_for(f"openssl s_client -connect {host.address}:2379 | openssl x509 -noout -serial | grep $({stored})")
        assert host.unit(SERVICES, "MainPID") == pids


def restore_drill(hosts: list[Guest]) -> None:
    output = follow(hosts[0], "Restore drill")
    assert "/app/greeting\nhello" in output, output
    (block,) = manual.blocks(PAGE, "Restore drill")
    for mistake in (block.replace("backups/prod", "backups/gone"), block.replace("/app/greeting", "/app/absent")):
        code, output = hosts[0].attempt(mistake)
        assert code != 0 and "hello" not in output, output
    hosts[0].run("systemctl is-active gatehouse-backup-verify.timer; systemctl start gatehouse-backup-verify.service")


def alerts(hosts: list[Guest]) -> None:
    follow(hosts[1], "Alerts")
    hosts[1].wait_for("""curl -fsS 127.0.0.1:9090/api/v1/query -d 'query=sum(up{job=~"etcd|gatehouse-proxy"})' | grep -F '"6"]'""")
    assert '"type":"alerting"' in hosts[1].run("curl -fsS 127.0.0.1:9090/api/v1/rules")


def lose_a_host(hosts: list[Guest]) -> None:
    hosts[1].cut_power()
    hosts[0].wait_for("cluster/ctl put /app/greeting again")
    hosts[0].expect("cluster/ctl --endpoints https://10.0.0.3:2379 --command-timeout 60s get /app/greeting --print-value-only", "again")


def lose_the_majority(hosts: list[Guest]) -> None:
    hosts[2].cut_power()
    hosts[0].run("echo ETCD_FORCE_NEW_CLUSTER=true >> /etc/default/gatehouse-member; systemctl restart gatehouse-member")
    hosts[0].expect("grep FORCE /etc/default/gatehouse-member", "#ETCD_FORCE_NEW_CLUSTER=true")
    hosts[0].expect("cluster/ctl --command-timeout 60s get /app/greeting --print-value-only", "again")
