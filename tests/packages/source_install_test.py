#!/usr/bin/env tests/python
"""Clones the last commit from a Git URL, installs it as docs/install.md says, deletes the clone and runs the tutorial."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from tests.lib import cluster
from tests.packages.chroot import run


class SourceInstall(unittest.TestCase):
    def test_clone_install_delete(self):
        if not (cluster.ROOT / ".git").exists():
            raise cluster.NotHere("this is not a Git work tree")
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gatehouse-source-"))).resolve()
        clone, prefix = home / "gatehouse", home / "my prefix"
        run("git", "clone", "--depth=1", cluster.ROOT.as_uri(), clone)
        shutil.rmtree(clone / "tests")  # users need nothing from it
        # These settings let the clone use the objects of the ordinary build.
        environment = {**os.environ, "CCACHE_BASEDIR": str(clone), "CCACHE_NOHASHDIR": "1",
                       "CMAKE_BUILD_PARALLEL_LEVEL": str(len(os.sched_getaffinity(0)))}

        # Without the dependencies, CMake must say how to get them.
        early = subprocess.run(["cmake", "--preset", "release", "-DGATEHOUSE_TESTS=OFF"], cwd=clone, env=environment,
                               capture_output=True, text=True, check=False)
        if early.returncode != 0:
            self.assertRegex(early.stderr, r"(?s)cmake/install-dependencies.*apt-get install.*llhttp")

        page = (clone / "docs/install.md").read_text(encoding="utf-8")
        *build, install = re.search(r"(?ms)^git clone [^\n]*\n(.*?)^```", page)[1].splitlines()
        install = install.replace("~/.local", f"'{prefix}'")
        self.assertIn(str(prefix), install)
        run("bash", "-ec", "\n".join(build), cwd=clone, env=environment)

        # DESTDIR catches files with absolute destinations before they can reach this machine.
        staged = home / "staged"
        run("bash", "-ec", install, cwd=clone, env={**environment, "DESTDIR": str(staged)})
        files = ["/" / path.relative_to(staged) for path in staged.rglob("*") if not path.is_dir()]
        self.assertIn(prefix / "bin/gatehousectl", files)
        self.assertEqual([file for file in files if not file.is_relative_to(prefix)], [])

        run("bash", "-ec", install, cwd=clone, env=environment)
        shutil.rmtree(clone)
        for server in ("gatehouse-member", "gatehouse-proxy"):
            self.assertIn(f'ExecStart="{prefix}/bin/{server}"', (prefix / f"lib/systemd/system/{server}.service").read_text())
        run(cluster.ROOT / "tests/python", cluster.ROOT / "tests/e2e/tutorial_test.py", "--proxy", prefix / "bin/gatehouse-proxy",
            env={"PATH": os.defpath, "GATEHOUSE_MEMBER": f"{prefix}/bin/gatehouse-member",
                 "GATEHOUSECTL": f"{prefix}/bin/gatehousectl"})


if __name__ == "__main__":
    unittest.main(verbosity=2)
