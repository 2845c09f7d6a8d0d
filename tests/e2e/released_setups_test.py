#!/usr/bin/env tests/python
"""What gatehouse-setup of earlier releases stored works with the current programs.

Each archive in released_setups/ holds the administrator's `cluster` directory with its bundles, and each host's /etc and data directory,
after that release's --bundles, --install and --init and one put. The certificates were issued for 100 years, and the keys protect
nothing but these loopback addresses.
"""

import os
import pathlib
import tarfile

os.environ["GATEHOUSE_TEST_HOSTS"] = "127.63.0.0"

from tests.e2e import support
from tests.e2e.setup_groups_test import WEB, GroupsCase
from tests.e2e.setup_test import EXTRA, SetupCase
from tests.e2e.stolen_host_test import FIRST, ProceduresCase

RECORDED_HOME = "/tmp/recorded-setup"


def start_recorded(case: SetupCase, release: str, hosts: list[str]) -> None:
    with tarfile.open(pathlib.Path(__file__).parent / f"released_setups/{release}.tar.xz") as archive:
        archive.extractall(case.home)
    case.sh(f"grep -rIl --exclude='*.tar' {RECORDED_HOME} . | xargs sed -i 's|{RECORDED_HOME}|{case.home}|g'")
    for host in hosts:
        case.sh("systemctl start gatehouse-member gatehouse-proxy", host=host)


class StoredBundles(SetupCase):
    def install_stored(self, release: str) -> None:
        start_recorded(self, release, [])
        self.sh(f"rm -r {FIRST}")
        self.sh(f"gatehouse-setup --install cluster/{FIRST}.tar --no-start", host=FIRST)
        self.assertTrue((self.home / FIRST / "gatehouse/tls/member.key").exists())

    def test_one_without_revocation_lists_installs(self) -> None:
        self.install_stored("0.2.0")

    def test_one_with_two_lists_of_checksums_installs(self) -> None:
        self.install_stored("0.3.0")


class WithoutRevocationLists(ProceduresCase):
    def test_a_host_can_be_revoked(self) -> None:
        start_recorded(self, "0.2.0", [FIRST, EXTRA])
        self.eventually("cluster/ctl get key", "kept")
        self.sh("gatehouse-setup --bundles cluster --certificate-users")
        self.assertIn("kept no record", said := self.retire([FIRST]))
        self.assertIn("systemctl restart gatehouse-member", said)
        self.restart([FIRST], "systemctl restart gatehouse-proxy")
        self.assertEqual(self.stolen_keys_admitted([FIRST]), {False})
        for step in ("trust", "switch", "finish"):
            self.rotate(step)
            self.apply([FIRST])
            self.restart([FIRST], "systemctl restart gatehouse-proxy")
        self.assertIn("kept", self.sh(f"cluster/ctl --endpoints {FIRST}:23790 get key"))


class WithoutGroups(GroupsCase):
    def test_a_group_can_be_added(self) -> None:
        start_recorded(self, "0.3.0", [FIRST])
        self.eventually("cluster/ctl get key", "kept")
        self.assertIn("install the member's bundle again", self.group("web --services web"))
        self.start(WEB, "web", "web")
        self.assertIn("Reload Prometheus", self.apply(FIRST))
        self.assertNotIn("Reload Prometheus", self.apply(FIRST))
        self.check_discovery()


if __name__ == "__main__":
    support.main()
