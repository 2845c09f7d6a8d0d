"""The programs under the packaged units: stopping, restarting, the sandbox and the backup timer."""

import contextlib
import http.client

from tests.guest import manual
from tests.guest.installation import CTL, INSTALL, PROXIED, purge
from tests.guest.machine import TIMEOUT_S, Guest
from tests.lib.s3_server import S3Server

MEMBER, PROXY, VERIFY = "gatehouse-member", "gatehouse-proxy", "gatehouse-backup-verify"
SERVICES = "/etc/gatehouse/services.d"


def units(guest: Guest) -> None:
    guest.run(f"{INSTALL}; systemctl start {MEMBER} {PROXY}")
    for check in (stop_after_upgrade, atomic_templates, child_out_of_memory, early_exits, socket_activation, backup_timer):
        print(f"  {check.__name__}", flush=True)
        check(guest)
    guest.run(f"systemctl revert {MEMBER} {PROXY}; rm -r /etc/gatehouse")
    purge(guest)


def stop_after_upgrade(guest: Guest) -> None:
    """A request in flight finishes, whether or not the replaced process is still draining."""
    port, body = guest.reach(23790), b'{"key": "c2xvdw=="}'
    for overlap in (False, True):
        guest.wait_for(f"{PROXIED} get greeting")
        old, invocation = guest.unit(PROXY, "MainPID"), guest.unit(PROXY, "InvocationID")
        idle, slow = (http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S) for _ in range(2))
        with contextlib.closing(idle), contextlib.closing(slow):
            if overlap:
                idle.request("GET", "/livez")
                idle.getresponse().read()
            guest.run("gatehouse-proxy upgrade")
            if not overlap:
                guest.wait_for(f"test ! -e /proc/{old}")
            slow.request("POST", "/v3/kv/put", headers={"Content-Length": str(len(body)), "Expect": "100-continue"})
            assert b" 100 " in slow.sock.recv(100)
            guest.run(f"systemctl stop --no-block {PROXY}")
            guest.wait_for("! ss -Hltn | grep :23790")
            slow.send(body)
            assert slow.getresponse().status == 200
        guest.run(f"systemctl stop {PROXY}")
        log = guest.run(f"journalctl INVOCATION_ID={invocation}")
        assert guest.unit(PROXY, "Result") == "success" and "SIGKILL" not in log, log
        guest.run(f"systemctl start {PROXY}")


def atomic_templates(guest: Guest) -> None:
    heading, file = "With the packaged systemd unit", "/etc/nginx/rendered/site.conf"
    guest.run(manual.command("templates.md", heading, "install -d"))
    guest.write("/etc/gatehouse/site.mustache", "{{key.name}}\n")
    guest.write(f"{SERVICES}/site.yaml", f"templates: [{{source: /etc/gatehouse/site.mustache, destination: {file}, keys: /site/}}]\n")
    # The second filter is the previous release's, which a proxy keeps when it is upgraded in place.
    for group, setting in (("www-data", "SupplementaryGroups=www-data"), (PROXY, "SystemCallFilter=~@chown")):
        guest.edit_unit(PROXY, "ReadWritePaths=/etc/nginx/rendered", setting)
        guest.run(f"systemctl restart {PROXY}; {CTL} put /site/name old")
        guest.wait_for(f"grep old {file}")
        guest.run(f"chgrp {group} {file}; chmod 640 {file}; ln -f {file} /etc/nginx/reader; {CTL} put /site/name new")
        guest.wait_for(f"grep new {file}")
        guest.expect("cat /etc/nginx/reader", "old")
        guest.expect(f"stat -c '%U %G %a' {file}", f"{PROXY} {group} 640")
    guest.run(f"rm {SERVICES}/site.yaml")


def child_out_of_memory(guest: Guest) -> None:
    guest.edit_unit(PROXY, "MemoryMax=150M")
    guest.run(f"systemctl restart {PROXY}")
    pid, invocation = guest.unit(PROXY, "MainPID"), guest.unit(PROXY, "InvocationID")
    guest.write(f"{SERVICES}/greedy.yaml", "services: [{name: greedy, port: 80, address: 10.0.0.1, check: {interval: 60s, timeout: 50s, "
                                           "exec: [dd, if=/dev/zero, of=/dev/null, bs=300M, count=1]}}]\n")
    guest.run(f"systemctl reload {PROXY}")
    guest.wait_for(f"journalctl INVOCATION_ID={invocation} | grep 'OOM killer'")
    guest.run(f"rm {SERVICES}/greedy.yaml")
    guest.wait_for(f"{PROXIED} get greeting")
    assert guest.unit(PROXY, "MainPID") == pid, "the proxy was restarted"


def early_exits(guest: Guest) -> None:
    """Both units are configured with an address that appears only after more failures than systemd allows by default."""
    # Emulated programs do not fail five times within the default of 10 s.
    guest.write("/run/systemd/system.conf.d/slow.conf", "[Manager]\nDefaultStartLimitIntervalSec=1h\n")
    guest.edit_unit(MEMBER, "Environment=ETCD_LISTEN_METRICS_URLS=http://10.0.0.9:2381")
    guest.edit_unit(PROXY, "Environment=GATEHOUSE_PROXY_LISTEN_ADDR=10.0.0.9:23790")
    guest.run(f"systemctl restart --no-block {MEMBER} {PROXY}")
    for unit in (MEMBER, PROXY):
        guest.wait_for(f"test $(systemctl show --value --property=NRestarts {unit}) -gt 6 || systemctl is-failed {unit}")
        assert guest.unit(unit, "ActiveState") != "failed", f"systemd gave up on {unit}"
    guest.run("ip address add 10.0.0.9/32 dev lo")
    guest.wait_for("curl -fsS http://10.0.0.9:23790/readyz")
    guest.run(f"rm /run/systemd/system.conf.d/slow.conf; systemctl revert {MEMBER} {PROXY}; systemctl restart {MEMBER} {PROXY}")
    guest.run("ip address del 10.0.0.9/32 dev lo")


def socket_activation(guest: Guest) -> None:
    guest.run(manual.blocks("reference/proxy.md", "Socket activation")[0])
    guest.run(f"gatehouse-proxy upgrade; systemctl stop {PROXY}.service; curl -fsS http://127.0.0.1:23790/livez")


def backup_timer(guest: Guest) -> None:
    def verify() -> str:
        """Lets the timer catch up on a missed day, and returns the service's result."""
        finished = f"journalctl -u {VERIFY} -o cat JOB_TYPE=start JOB_RESULT=done JOB_RESULT=failed | wc -l"
        before = guest.run(finished)
        guest.run(f"systemctl stop {VERIFY}.timer; touch -d '2 days ago' /var/lib/systemd/timers/stamp-{VERIFY}.timer")
        guest.run(manual.command("backup.md", "Verify a backup", "systemctl enable"))
        guest.wait_for(f"test $({finished}) -gt {before}")
        return guest.unit(VERIFY, "Result")

    def back_up(target: str, environment: dict[str, str]) -> None:
        lines = [f"{name}={value}" for name, value in {"ETCD_BACKUP_TO": target, **environment}.items()]
        guest.run(f"cat >>/etc/default/{MEMBER}; systemctl restart {MEMBER}", "\n".join([*lines, ""]).encode())
        guest.wait_for(f"env {' '.join(lines)} gatehousectl backup verify {target}")

    guest.write(f"/run/systemd/system/{VERIFY}.timer.d/now.conf", "[Timer]\nRandomizedDelaySec=0\nAccuracySec=1s\n")
    guest.run("install -d -o gatehouse /srv/backup")
    guest.edit_unit(MEMBER, "ReadWritePaths=/srv/backup")
    back_up("/srv/backup", {})
    assert verify() == "success"
    with contextlib.ExitStack() as stack:
        bucket = S3Server()
        stack.callback(bucket.stop)
        guest.share_port(bucket.server_port)
        back_up("s3://backups/prod", bucket.environment)
        for file in (f"/etc/default/{MEMBER}", f"/etc/default/{PROXY}", f"/proc/{guest.unit(MEMBER, 'MainPID')}/environ"):
            guest.expect_failure(f"runuser -u nobody cat {file}", "Permission denied")
        assert bucket.environment["AWS_SECRET_ACCESS_KEY"] not in guest.run(f"systemctl show {MEMBER}; journalctl -u {MEMBER}")
        assert verify() == "success"
        guest.run(f"systemctl stop {MEMBER}")
        for key in [key for key in bucket.objects if "snap" in key]:
            del bucket.objects[key]
        assert verify() == "exit-code"
    guest.run(f"systemctl reset-failed {VERIFY}; rm -r /srv/backup /run/systemd/system/{VERIFY}.timer.d")
