"""docs/migrate.md with Debian's etcd package."""

import json

from tests.guest import manual
from tests.guest.installation import CTL, INSTALL, purge
from tests.guest.machine import Guest

DEFAULT = "/var/lib/etcd/default"


def state(guest: Guest) -> tuple[object, ...]:
    response = json.loads(guest.run(f"{CTL} get --prefix '' -w json"))
    return response["kvs"], *(response["header"][field] for field in ("cluster_id", "member_id", "revision"))


def migrate(guest: Guest) -> None:
    inspect, stop, hand_over, start = manual.blocks("migrate.md", "From 3.6 or 3.7")
    # The package starts a cluster in the default directory, which stays behind when the operator configures another.
    guest.run("apt install etcd-server etcd-client; install -d -m 700 -o etcd /srv/etcd")
    own = "ETCD_NAME=first\nETCD_INITIAL_CLUSTER_TOKEN=real\nETCD_DATA_DIR='/srv/etcd'\n"
    for settings, directory in ((own, "/srv/etcd"), ("", "/var/lib/gatehouse/default")):
        guest.write("/etc/default/etcd", settings)
        guest.run(f"{INSTALL}; systemctl restart etcd; etcdctl --command-timeout=60s put directory {directory}")
        before = state(guest)
        guest.run(manual.blocks("migrate.md", "Before you start")[0].replace("A:2379", "127.0.0.1:2379"))
        if settings:
            guest.expect_failure(f"{inspect}data={DEFAULT}\n{hand_over}", "does not belong to member")
            guest.expect(f"stat -c %U {DEFAULT}", "etcd")
        preview = manual.blocks("migrate.md", "From 3.4 or 3.5")[0]
        assert guest.run(inspect + stop + preview + hand_over).endswith(f"ready to start on {directory}")
        assert guest.run(start).endswith("ok")
        assert state(guest) == before
        guest.run("etcdctl --command-timeout=60s put migrated yes")
        if not settings:
            before = state(guest)
            guest.run("apt purge etcd-server etcd-client; systemctl restart gatehouse-member")
            assert state(guest) == before
        guest.run("systemctl revert gatehouse-member")
        purge(guest)
