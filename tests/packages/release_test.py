#!/usr/bin/env tests/python
"""packaging/release, on the build directory of the static programs under test."""

import json
import os
import pathlib
import tempfile
import unittest

from tests.lib import cluster
from tests.packages import containers
from tests.packages.chroot import run

BUILD = pathlib.Path(os.environ.get("GATEHOUSE_MEMBER", cluster.ROOT / "build/release/bin/static/gatehouse-member")).parents[2]


class Release(unittest.TestCase):
    def setUp(self) -> None:
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gatehouse-release-")))
        self.output = self.work / "any place"

    def release(self, build: pathlib.Path) -> None:
        run(cluster.ROOT / "packaging/release", "--native-only", "--allow-outdated", "--build", build, f"--output={self.output}")

    def test_files(self) -> None:
        self.release(BUILD)
        version, arch = run(cluster.ROOT / "packaging/version").strip(), run("dpkg", "--print-architecture").strip()
        stem = f"gatehouse-{version}-linux-{arch}"
        names = [f"{stem}.tar.gz", f"{stem}-image.tar", f"{stem}.cdx.json", f"gatehouse-{version}.tgz",
                 *(f"gatehouse-{package}_{version}_{arch}.deb" for package in ("member", "proxy", "tools"))]
        self.assertCountEqual(os.listdir(self.output), [*names, "SHA256SUMS"])
        self.assertCountEqual(run("sha256sum", "-c", "SHA256SUMS", cwd=self.output).splitlines(), [f"{name}: OK" for name in names])

        tested = containers.pack(self.work / "tested")  # what the other tests of this stage unpack
        self.assertTrue(tested.read_bytes() == (self.output / f"{stem}.tar.gz").read_bytes())

        sbom = json.loads((self.output / f"{stem}.cdx.json").read_text())
        product = sbom["metadata"]["component"]
        self.assertIn(f"{product['hashes'][0]['content']}  {stem}.tar.gz", (self.output / "SHA256SUMS").read_text())
        self.assertIn(f"Git SHA: {product['properties'][0]['value']}", run(BUILD / "bin/gatehouse-member", "--version"))
        libraries = {each["name"]: each["version"] for each in sbom["components"]}
        for package in ("libc6-dev", "libssl-dev", "libnghttp2-dev"):
            self.assertEqual(libraries[package], run("dpkg-query", "-W", "-f=${Version}", package))

    def test_outdated_libraries_are_refused(self) -> None:
        for update, newest, message in (("true", "3.0.22", "libssl-dev: 3.0.9 -> 3.0.22"), ("false", "3.0.9", "cannot check"),
                                        ("true", "3.0.9", "gatehouse-member is missing")):
            for name, script in (("apt-get", update), ("apt-cache", f"echo 'libssl-dev:\n Installed: 3.0.9\n Candidate: {newest}'")):
                (self.work / name).write_text(f"#!/bin/sh\n{script}\n")
                (self.work / name).chmod(0o755)
            with self.assertRaisesRegex(AssertionError, message) as refusal:
                run("env", f"PATH={self.work}:{os.environ['PATH']}", cluster.ROOT / "packaging/release", "--build", self.work,
                    f"--output={self.output}")
            self.assertEqual("--allow-outdated" in str(refusal.exception), "missing" not in message)

    def test_missing_and_stale_programs_are_refused(self) -> None:
        with self.assertRaisesRegex(AssertionError, "gatehouse-member is missing"):
            self.release(self.work)
        stale = self.work / "bin/static/gatehouse-member"
        stale.parent.mkdir(parents=True)
        stale.write_text(f"#!/bin/sh\n'{BUILD}/bin/gatehouse-member' --version | sed 's/SHA: .*/SHA: 000000000/'\n")
        stale.chmod(0o755)
        with self.assertRaisesRegex(AssertionError, "gatehouse-member is not version .* build it again"):
            self.release(self.work)
        self.assertEqual(os.listdir(self.output), [])


if __name__ == "__main__":
    unittest.main()
