#!/usr/bin/env tests/python
"""Cross-builds the arm64 archive and runs it, and the unit tests of the file formats, under qemu-user.

Set GATEHOUSE_ARM64_BUILD to test a build directory that is already complete.
"""

import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from tests.lib import certificates, cluster
from tests.packages import containers
from tests.packages.chroot import run

# Programs of cmake/Units.cmake, and the directory whose cases run.
UNIT_TESTS = {"tests_common_base": "common/codec", "tests_member": "member/wal", "tests_member_store": "member/backend"}
QEMU = "qemu-aarch64"
BUILD = """source cmake/dependencies.sh; source cmake/build.sh; cmake/arm64-sysroot
           build_preset arm64 --again -DGATEHOUSE_TESTS=ON -- "$@" """


class Arm64(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        containers.require(QEMU, "micromamba")
        # The programs sign every return address, and emulating the architecture's cipher for that would take most of the time.
        os.environ["QEMU_CPU"] = "max,pauth-impdef=on"
        cls.work = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="gatehouse-arm64-")))
        given = os.environ.get("GATEHOUSE_ARM64_BUILD")
        cls.build = pathlib.Path(given or cluster.ROOT / "build/arm64").resolve()
        if not given:
            subprocess.run(["bash", "-euc", BUILD, "bash", *UNIT_TESTS], cwd=cluster.ROOT, check=True)
        options = ["--programs", cls.build / "bin/static", "--output", cls.work] if given else []
        archive = subprocess.check_output([cluster.ROOT / "packaging/archive", "--arch=arm64", *options], text=True).strip()
        run("tar", "-xf", archive, "--strip-components=1", "-C", cls.work)
        for name in ("etcd", "etcdctl", "gatehouse-proxy"):
            wrapper = cls.work / f"{name}-qemu"
            wrapper.write_text(f'#!/bin/sh\nexec {QEMU} "${{0%-qemu}}" "$@"\n')
            wrapper.chmod(0o755)
        cls.member = {"arm64": str(cls.work / "etcd-qemu"), "native": str(cluster.server_binary(cluster.OURS))}
        cls.tool = {"arm64": cls.work / "etcdctl-qemu", "native": os.environ["GATEHOUSECTL"]}

    def ctl(self, arch, target, *words):
        return run(self.tool[arch], "--endpoints=" + ",".join(target.endpoints), "--dial-timeout=60s", "--command-timeout=60s",
                   *words)

    def test_units(self):
        for name, directory in UNIT_TESTS.items():
            with self.subTest(name):
                sources = [f"--source=tests/{directory}/{file.name}" for file in (cluster.ROOT / "tests" / directory).glob("*_test.cc")]
                output = run(QEMU, "-L", cluster.ROOT / "build/sysroot-arm64", self.build / "tests" / name, *sources)
                self.assertRegex(output, r"PASSED  \] [1-9]")
                print(name, cluster.tail(output, 2))

    def test_data_moves_between_architectures(self):
        self.assertIn("linux/arm64", run(self.member["arm64"], "--version"))
        members = self.enterContext(cluster.EtcdCluster(3, kind=self.member["arm64"], flags=["--snapshot-count=5"]))
        lease = self.ctl("arm64", members, "lease", "grant", "3600").split()[1]
        written = {}
        with cluster.Proxy(members.endpoints, self.work / "gatehouse-proxy-qemu") as proxy:
            written["proxied"] = "value"
            self.ctl("arm64", proxy, "put", "proxied", "value")

        def check(target):
            self.assertEqual(self.ctl("native", target, "get", "", "--prefix").split(),
                             [word for pair in sorted(written.items()) for word in pair])
            self.assertIn("é0", self.ctl("native", target, "lease", "timetolive", lease, "--keys"))

        for step, placement in enumerate((["native"] * 3, ["arm64", "native", "arm64"], ["arm64"] * 3)):
            # Bytes above 127 would expose a signed comparison, and the large value takes overflow pages.
            for key, value in ((f"é{step}", "ÿ"), (f"z{step}", "x" * 50_000), (f"a{step}", "plain")):
                self.ctl("native", members, "put", f"--lease={lease}", key, value)
                written[key] = value
            for member in members.members:
                member.kill()
            for member, arch in zip(members.members, placement, strict=True):
                member.argv[0] = self.member[arch]
                member.spawn()
            for member in members.members:
                cluster.wait_for(member.healthy, f"{member.name} to be healthy")
            check(members)
            hashes = json.loads(self.ctl("native", members, "endpoint", "hashkv", "-w", "json"))
            self.assertEqual([entry["HashKV"]["hash"] for entry in hashes], [hashes[0]["HashKV"]["hash"]] * 3)

        source = members
        for tool, arch in (("arm64", "native"), ("native", "arm64")):
            snapshot = self.work / f"{tool}.db"
            run(self.tool[tool], f"--endpoints={source.endpoints[0]}", "--dial-timeout=60s", "snapshot", "save", snapshot)
            source.stop()
            source = self.enterContext(cluster.EtcdCluster(1, kind=self.member[arch]))
            (member,) = source.members
            member.kill()
            member.data_dir.rename(member.data_dir.with_suffix(".empty"))
            run(self.tool[tool], "snapshot", "restore", snapshot, "--data-dir", member.data_dir, "--name=m0",
                f"--initial-cluster=m0={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
            member.start()
            check(source)

    def test_tls(self):
        made = certificates.make(self.work / "pki")
        members = self.enterContext(cluster.EtcdCluster(1, kind=self.member["arm64"], tls=made))
        flags = (f"--cacert={made.ca}", f"--cert={made.cert}", f"--key={made.key}")
        self.ctl("arm64", members, *flags, "put", "key", "value")
        self.assertEqual(self.ctl("native", members, *flags, "get", "key"), "key\nvalue\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
