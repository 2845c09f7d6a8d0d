#!/usr/bin/env tests/python
"""Runs the packages, the image and the manual's procedures in Debian guests, with a real kernel, systemd and Docker."""

import argparse
import pathlib
import platform
import shutil
import sys
import tempfile
import time

from tests.guest import artifacts, container, disk, hosts, installation, migration, power, production, units
from tests.guest.machine import Guest
from tests.lib import cluster

# Each begins and ends with a running guest on which Gatehouse is not installed.
SCENARIOS = {scenario.__name__: scenario for scenario in (
    installation.install, installation.upgrade, installation.without_quorum, units.units, migration.migrate, power.power_cuts,
    container.image, hosts.hosts, production.production)}


def test(options: argparse.Namespace, work: pathlib.Path) -> None:
    if platform.machine() != "x86_64" or not shutil.which("qemu-system-x86_64"):
        raise cluster.NotHere("the guests need an amd64 machine with qemu-system-x86")
    files, scenarios = work / "files", options.scenarios or SCENARIOS
    if options.programs:
        artifacts.assemble(cluster.ROOT, options.programs.resolve(), files)
    else:
        artifacts.pack(options.build, files)
    if "upgrade" in scenarios:
        artifacts.pack_release(files)
    if "image" in scenarios:
        artifacts.pack_image(options.static_member.parent if options.static_member else options.build / "bin/static", files)
    guest = Guest(disk.prepare(artifacts.dependencies(files)), work)
    try:
        guest.power_on()
        guest.provision("**/*.deb", "build/dist/*-image.tar")
        for name in scenarios:
            print(name, flush=True)
            began = time.monotonic()
            SCENARIOS[name](guest)
            print(f"  passed in {time.monotonic() - began:.0f} s", flush=True)
    except Exception:
        guest.print_log()
        raise
    finally:
        guest.cut_power()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scenarios", nargs="*", help=f"default: {' '.join(SCENARIOS)}")
    parser.add_argument("--build", type=pathlib.Path, default=cluster.ROOT / "build/release")
    parser.add_argument("--static-member", type=pathlib.Path, help="the image is made from the programs in its directory")
    parser.add_argument("--programs", type=pathlib.Path, help="make the packages from this directory's programs instead of --build")
    options = parser.parse_args()
    if unknown := set(options.scenarios) - set(SCENARIOS):
        parser.error(f"unknown scenarios: {', '.join(unknown)}")
    try:
        with tempfile.TemporaryDirectory(prefix="gatehouse-guest-") as work:
            test(options, pathlib.Path(work))
    except cluster.NotHere as why:
        print(f"skipped: {why}")
        return cluster.SKIPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())
