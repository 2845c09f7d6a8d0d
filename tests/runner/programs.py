"""Points the tests of whole programs at the programs that are shipped, and repeats the tests of TLS with mbed TLS.

CMake registers tests with the dynamically linked programs in bin/. The runner substitutes those in bin/static, which are the
files that packaging/archive packs. A new test needs no entry here.
"""

import dataclasses
import platform
import re

import stages
from catalog import Test

# Tests that keep the programs they were registered with, and why.
UNCHANGED = {
    r"crash/(disk|stall)": "they inject disk faults with LD_PRELOAD, which a static program ignores",
    r"e2e/machine_sizes": "it imitates a large host with LD_PRELOAD",
    r"packages/.*": "each tests the programs of one way to install",
}
ABOUT_TLS = r"e2e/(tls|renewal|certificate_users)|ctl/connection|cluster/auth|conformance/.*-tls"
SERVERS = "gatehouse-member|gatehouse-proxy"


def can_link_statically() -> bool:
    """Whether this is the system on which the archive is built. Others may lack some static libraries."""
    try:
        return platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm"
    except OSError:
        return False


def redirected(test: Test, directory: str, names: str) -> Test:
    """Takes the programs that match `names` from bin/DIRECTORY."""
    old = f"{test.build}/bin"
    # For scripts that start a program without naming it in their command. GATEHOUSE_PROXY would also replace etcd's proxy.
    definition = test.with_environment(GATEHOUSE_MEMBER=f"{old}/gatehouse-member", GATEHOUSECTL=f"{old}/gatehousectl").definition
    definition = re.sub(rf'{re.escape(old)}(?=(/({names}))?[";])', lambda _: f"{old}/{directory}", definition)
    return dataclasses.replace(test, definition=definition)


def shipped(test: Test) -> list[Test]:
    """What runs in place of a test of the release build."""
    if not stages.runs_programs(test) or any(re.fullmatch(pattern, test.name) for pattern in UNCHANGED):
        return [test]
    static = redirected(test, "static", "|".join(stages.PROGRAMS))
    return [static, redirected(test.renamed("-mbedtls"), "mbedtls", SERVERS)] if re.fullmatch(ABOUT_TLS, test.name) else [static]
