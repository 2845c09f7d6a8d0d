#!/usr/bin/env tests/python
"""The programs, the manual and the manifests name the version of CMakeLists.txt, and a build names its commit."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from tests.lib import cluster


def output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True).strip()


VERSION = output(cluster.ROOT / "packaging/version")


class Version(unittest.TestCase):
    def test_file_names_and_image_tags(self) -> None:
        files = [*cluster.ROOT.glob("*.md"), *cluster.ROOT.glob("docs/**/*.md"), *cluster.ROOT.glob("examples/**/*")]
        named = [(str(file), version) for file in files if file.is_file()
                 for version in re.findall(r"(?:gatehouse(?:-[a-z]+_|[-:])|newTag: \"?)(\d+\.\d+\.\d+)", file.read_text("latin-1"))]
        self.assertGreater(len(named), 5)
        self.assertEqual([each for each in named if each[1] != VERSION], [])
        self.assertIn(VERSION, (cluster.ROOT / "CHANGELOG.md").read_text("utf-8"))

    def test_programs_and_metrics(self) -> None:
        member = cluster.server_binary(cluster.OURS)
        with cluster.EtcdCluster(kind=cluster.OURS) as members, cluster.Proxy(members.endpoints) as proxy:
            texts = [output(program, "--version") + "\n"
                     for program in (member, proxy.command[0], os.environ.get("GATEHOUSECTL", member.with_name("gatehousectl")))]
            self.assertRegex(texts[0], r"^etcd Version: 3\.7\.")
            (commit,) = re.findall(r"Git SHA: ([0-9a-f]{9,}|unknown)\n", texts[0])
            for text in texts:
                self.assertIn(f" Version: {VERSION}\n", text)
                self.assertIn(f"Git SHA: {commit}\n", text)
            for port, path in ((members.members[0].health_port, "/metrics"), (proxy.port, "/proxy/metrics")):
                (labels,) = re.findall(r"(?m)^gatehouse_build_info\{(.*)\} 1$", cluster.http_get(port, path)[1].decode())
                self.assertCountEqual(labels.split(","), [f'version="{VERSION}"', f'commit="{commit}"'])

    @unittest.skipUnless(shutil.which("git"), "needs Git")
    def test_the_commit_follows_head(self) -> None:
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        source = tree / "git_commit.cc"
        git = ("git", "-C", str(tree), "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgSign=false")

        def generate(root: pathlib.Path) -> str:
            output("cmake", f"-DROOT={root}", f"-DOUTPUT={source}", "-P", cluster.ROOT / "common/base/WriteCommit.cmake")
            return source.read_text()

        output(*git, "init", "-q")
        for message in ("first", "second"):
            output(*git, "commit", "--allow-empty", "-m", message)
            self.assertIn(output(*git, "rev-parse", "HEAD")[:9], generate(tree))
        os.utime(source, (0, 0))
        generate(tree)
        self.assertEqual(source.stat().st_mtime, 0, "the same commit must not cause a rebuild")
        (tree / "unpacked").mkdir()
        self.assertIn('"unknown"', generate(tree / "unpacked"))


if __name__ == "__main__":
    unittest.main()
