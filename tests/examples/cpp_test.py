#!/usr/bin/env tests/python
"""The C++ example, built outside the tree against the installed .proto files with the command of its README."""

import argparse
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from tests.examples.uses_test import EXAMPLES, Bench, service_discovery
from tests.lib import cluster


def build(tree, work):
    subprocess.run(["cmake", "--install", tree, "--component=tools", f"--prefix={work / 'prefix'}"], check=True, stdout=subprocess.DEVNULL)
    project = shutil.copytree(EXAMPLES / "service-discovery/cpp", work / "my project")
    (command,) = re.findall(r"(?m)^cmake .*", (EXAMPLES / "service-discovery/README.md").read_text(encoding="utf-8"))
    subprocess.run(["sh", "-ec", command], cwd=project, env=os.environ | {"CMAKE_PREFIX_PATH": str(work / "prefix")}, check=True)
    return [project / "build/discovery"]


def resumes(bench, command, member):
    """The watcher is paused while its connection breaks and the keys change."""
    def change(*commands):
        watch.process.send_signal(signal.SIGSTOP)
        bench.proxy.stop()
        for each in commands:
            revision = re.search(r'"revision":(\d+)', cluster.ctl(member, *each.split(), "-w", "json"))[1]
        return revision

    def resume():
        bench.proxy.start()
        watch.process.send_signal(signal.SIGCONT)

    watch = bench.start(command, "watch", "db")
    watch.line(r"db \[\]")
    change("put /services/db/a a", "put /services/db/b b")
    resume()
    watch.line(r"db \[a\]")  # a new list would skip this state
    watch.line(r"db \[a b\]")
    cluster.ctl(member, "compaction", change("del /services/db/a", "put /services/db/c c", "put /other x"))
    resume()
    watch.line(r"db \[b c\]")
    cluster.wait_for(lambda: any("was compacted" in line for line in watch.errors), "the compaction to be reported")
    cluster.ctl(member, "del", "/services/db/b")
    watch.line(r"db \[c\]")


def registers_again(bench, command, member):
    instance = bench.start(command, "register", "cache", "a")
    instance.line("registered a")
    instance.process.send_signal(signal.SIGSTOP)
    cluster.wait_for(lambda: not cluster.ctl(member, "get", "/services/cache/a"), "the lease to expire")
    instance.process.send_signal(signal.SIGCONT)
    instance.line("registered a")
    instance.interrupt()
    instance.end()
    assert not cluster.ctl(member, "get", "/services/cache/a")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default=cluster.ROOT / "build/release")
    parser.add_argument("--member", default=cluster.OURS)
    parser.add_argument("--proxy", default=str(cluster.ROOT / "build/release/bin/gatehouse-proxy"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="gatehouse-cpp-") as directory:
        command = build(options.build, pathlib.Path(directory))
        with (cluster.EtcdCluster(kind=options.member) as members,
              cluster.Proxy(members.endpoints, command=options.proxy, directory=directory) as proxy):
            bench = Bench(proxy)
            try:
                service_discovery(bench, [command])
                resumes(bench, command, members.endpoints[0])
                registers_again(bench, command, members.endpoints[0])
            finally:
                bench.kill()


if __name__ == "__main__":
    main()
