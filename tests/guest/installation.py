"""Installing, upgrading and removing the packages while systemd runs their units."""

import shlex

from tests.guest import artifacts, manual
from tests.guest.machine import Guest

INSTALL = "apt install ./gatehouse-*.deb"
PACKAGES = "gatehouse-member gatehouse-proxy gatehouse-tools"
MEMBERS = [f"gatehouse-member@{number}" for number in (1, 2, 3)]
CTL = "gatehousectl --dial-timeout=60s --command-timeout=60s"
PROXIED = f"{CTL} --endpoints=127.0.0.1:23790"


def start_local_cluster(guest: Guest) -> None:
    for start in ("gatehouse-setup --local", "systemctl enable"):
        guest.run(manual.command("install.md", "Packages", start))
    guest.wait_for("curl -fsS http://127.0.0.1:23790/readyz")


def purge(guest: Guest) -> None:
    guest.run(f"apt purge {PACKAGES}")
    guest.expect("pgrep -a gatehouse || true", "")
    guest.expect("find /etc /var/lib /usr/share -maxdepth 4 -name '*gatehouse*'", "")


def runs_installed_program(guest: Guest, unit: str) -> bool:
    return "(deleted)" not in guest.run(f"readlink /proc/{guest.unit(unit, 'MainPID')}/exe")


def install(guest: Guest) -> None:
    guest.run(manual.command("install.md", "Packages", "apt install"))
    guest.expect("pgrep -a gatehouse || true", "")
    start_local_cluster(guest)
    guest.expect("find /etc/default -name 'gatehouse*' -perm /o=r", "")
    guest.run(f"{PROXIED} put greeting hello")
    monitor = manual.command("install.md", "Packages", "systemctl stop prometheus")
    guest.run(f"systemd-run --unit=monitor --same-dir sh -c {shlex.quote(monitor)}")
    guest.wait_for("""curl -fsS 127.0.0.1:9090/api/v1/query -d 'query=sum(up{job=~"etcd|gatehouse-proxy"})' | grep -F '"4"]'""")
    guest.run("systemctl stop monitor; apt purge prometheus")
    guest.reboot()
    guest.expect("systemctl is-system-running --wait", "running")
    guest.wait_for("curl -fsS http://127.0.0.1:23790/readyz")
    guest.expect(f"{PROXIED} get greeting --print-value-only", "hello")
    purge(guest)


def upgrade(guest: Guest) -> None:
    """From the latest release and back. A question from dpkg would fail."""
    guest.run(f"cd {artifacts.RELEASED}; {INSTALL}")
    guest.run("gatehouse-setup 10.0.0.1; gatehouse-setup --force --local 3")
    guest.run(manual.command("install.md", "Packages", "systemctl enable"))
    guest.wait_for(f"{PROXIED} put greeting hello")
    settings = guest.run("sha256sum /etc/default/gatehouse*")
    proxy = guest.unit("gatehouse-proxy", "InvocationID")
    for command in (INSTALL, f"cd {artifacts.RELEASED}; {INSTALL} --allow-downgrades", INSTALL):
        guest.run(command)
        for unit in (*MEMBERS, "gatehouse-proxy"):
            assert runs_installed_program(guest, unit), f"{unit} still runs the replaced program after {command}"
        assert guest.unit("gatehouse-proxy", "InvocationID") == proxy, "the proxy was restarted instead of upgraded in place"
        assert guest.unit("gatehouse-member", "ActiveState") == "inactive"
        guest.expect("sha256sum /etc/default/gatehouse*", settings)
        guest.expect("find /etc/default -name 'gatehouse*' -perm /o=r", "")
        guest.expect(f"{PROXIED} get greeting --print-value-only", "hello")
    guest.run("systemctl stop gatehouse-proxy")
    assert "SIGKILL" not in guest.run(f"journalctl INVOCATION_ID={proxy}")
    purge(guest)


def without_quorum(guest: Guest) -> None:
    guest.run(f"{INSTALL}; gatehouse-setup --local 5; systemctl start gatehouse-member@{{1..5}} gatehouse-proxy")
    guest.run("systemctl stop gatehouse-member@{3..5}")
    first, second = MEMBERS[:2]
    output = guest.run(f"{INSTALL} --reinstall")
    assert f"{first}.service is not ready" in output and f"{second}.service still runs the previous version" in output, output
    assert [runs_installed_program(guest, unit) for unit in (first, second, "gatehouse-proxy")] == [True, False, True]

    # A member that is already waiting for a quorum gets the new program too.
    guest.run(f"systemctl stop {second}; apt install --reinstall ./gatehouse-member*.deb")
    guest.wait_for(f"test /proc/$(systemctl show --value --property=MainPID {first})/exe -ef /usr/bin/gatehouse-member")
    assert guest.unit(first, "ActiveState") == "activating"
    guest.run("apt remove gatehouse-member")
    guest.expect("pgrep -au gatehouse || true", "")

    # If the administrator's policy forbids stopping services, purging must not delete the data of a running member.
    guest.run(f"{INSTALL}; systemctl start {' '.join(MEMBERS)}")
    guest.run("printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d")
    guest.expect_failure("apt purge gatehouse-member", "a running member uses")
    guest.run("test -f /var/lib/gatehouse/1/member/snap/db")
    guest.run(f"rm /usr/sbin/policy-rc.d; systemctl stop {' '.join(MEMBERS)}")

    share = "/var/lib/gatehouse/backup"
    guest.run(f"mount --mkdir -t tmpfs share {share}; touch {share}/kept; apt purge gatehouse-member")
    guest.expect("find /var/lib/gatehouse -type f", f"{share}/kept")
    guest.run(f"umount {share}; rm -r /var/lib/gatehouse; {INSTALL}")
    purge(guest)
