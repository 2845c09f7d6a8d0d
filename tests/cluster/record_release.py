#!/usr/bin/env tests/python
"""Writes released/VERSION.tar.xz with the data and the answers of a build. released_test.py describes the contents.

Usage: record_release.py [--member PATH/gatehouse-member]
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tarfile
import urllib.request
from unittest import mock

from tests.cluster import support
from tests.cluster.released_test import FIRST_PORTS, OLD_REVISION, ReleasedCase, get_as_root
from tests.cluster.support import MEMBER_BINARY
from tests.lib import cluster, network
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server

DATA = support.WORK / "data"


def save(part: str, *answers: str) -> None:
    (DATA / f"{part}.expected").write_text("".join(answer.rstrip("\n") + "\n" for answer in answers))


def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
    return entry


class Record(ReleasedCase):
    def run_at(self, endpoint: str, command: str, code: int = 0) -> str:
        return str(self.tool(f"--endpoints={endpoint}", *command.split(), code=code))

    def dump(self, endpoint: str, prefix: str = "", revision: int = 0) -> str:
        return json.dumps(json.loads(self.tool(f"--endpoints={endpoint}", "get", prefix, "--prefix", f"--rev={revision}", "-wjson"))["kvs"])

    def leases(self, endpoint: str) -> str:
        count, *ids = self.run_at(endpoint, "lease list").splitlines()
        return "\n".join([*sorted(ids), count])

    def proxy(self, endpoint: str, *flags: str) -> cluster.Proxy:
        return cluster.Proxy([endpoint], MEMBER_BINARY().with_name("gatehouse-proxy"), support.WORK, flags)

    def fill(self, endpoint: str, part: str) -> None:
        """Writes leased, overwritten, deleted, compacted and multi-page values."""
        for name in "ab":
            lease = self.run_at(endpoint, "lease grant 1000000000").split()[1]
            self.run_at(endpoint, f"put /leased/{name} v --lease={lease}")
        for number in range(2 * OLD_REVISION):
            self.run_at(endpoint, f"put /app/{number % 60} value-{number}")
        for command in ("del /app/2 --prefix", f"put /app/large {'0123456789' * 6000}", f"compaction --physical {OLD_REVISION // 2}"):
            self.run_at(endpoint, command)
        pairs = self.dump(endpoint)
        save(part, pairs, str(len(json.loads(pairs))), self.dump(endpoint, revision=OLD_REVISION), self.leases(endpoint),
             self.run_at(endpoint, "member list"), self.run_at(endpoint, "endpoint hashkv").split(", ")[1])

    def record_one(self) -> None:
        with self.members(DATA, ["one"], *support.SHORT_LOG, f"--backup-to={DATA / 'backup'}", graceful=True) as (endpoint,):
            wait_for(lambda: list(DATA.glob("backup/*/snapshots/*.snapshot")), "the backup's snapshot")
            self.fill(endpoint, "one")
            save("one-state", json.dumps(self.own_state(endpoint, autopilot=False)))
            leases = self.leases(endpoint)
            save("backup", "verified", self.dump(endpoint), leases, self.dump(endpoint, revision=OLD_REVISION), leases)
            save("mirror", self.dump(endpoint, "/app/"))
            with self.proxy(endpoint, "--mirror=/app/", f"--mirror-dir={DATA / 'mirror'}"):
                wait_for(lambda: list(DATA.glob("mirror/*.mirror")), "the mirror's file")
        self.tool("backup", "verify", DATA / "backup")

    def record_three(self) -> None:
        names = ["m1", "m2", "m3"]
        peers = ",".join(f"{name}=http://127.0.0.1:{FIRST_PORTS[name] + 1}" for name in names)
        with self.members(DATA, names, *support.SHORT_LOG, "--autopilot", f"--initial-cluster={peers}", graceful=True) as endpoints:
            self.fill(endpoints[0], "three")
            self.own_state(endpoints[0], autopilot=True)  # waits for a majority
            self.run_at(endpoints[0], "autopilot pause")
            save("three-state", json.dumps(self.own_state(endpoints[0], autopilot=True)))
            for endpoint in endpoints:
                self.assertEqual(self.dump(endpoint), self.dump(endpoints[0]))

    def record_users(self) -> None:
        with self.members(DATA, ["users"], "--enable-v2", graceful=True) as (endpoint,):
            request = urllib.request.Request(f"http://{endpoint}/v2/keys/dir/a", b"value=1", method="PUT")
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=support.CALL_TIMEOUT_S).close()
            with self.proxy(endpoint, f"--data-dir={DATA / 'agent'}") as proxy:
                for name in ("db", "cache"):
                    self.tool("service", "add", name, "--instance=i1", "--port=5432", "--check=none", f"--proxy={proxy.endpoint}")
                self.tool("service", "drain", "cache", f"--proxy={proxy.endpoint}")
            with self.proxy(endpoint, f"--data-dir={DATA / 'drained-host'}") as proxy:
                for command in ("add web --instance=i2 --port=80 --check=none --meta=version=2.1", "drain --host --reason=kernel"):
                    self.tool("service", *command.split(), f"--proxy={proxy.endpoint}")
            for command in ("put /app/k v", "put /secret s", "user add root:pw", "user add app:pw2", "role add app",
                            "role grant-permission app readwrite --prefix /app/", "user grant-role app app", "auth enable"):
                self.run_at(endpoint, command)
            reads = ("--user=root:pw user list", "--user=root:pw role get app", "--user=app:pw2 get /app/k")
            save("users", *(self.run_at(endpoint, command) for command in reads),
                 self.run_at(endpoint, "--user=app:pw2 get /secret", code=1).splitlines()[-1],
                 json.dumps(get_as_root(endpoint, "/v2/keys/dir?recursive=true")["node"]),
                 json.dumps([["db", "i1", False], ["cache", "i1", True]]))
            self.run_at(endpoint, '--user=root:pw put /skydns/local/cluster/public/a {"host":"10.1.2.3"}')
            with self.public_dns(DATA, endpoint):
                wait_for(lambda: list(DATA.glob("dns-mirror/*.mirror")), "the mirror's file")

    def record_group_host(self) -> None:
        with (self.members(support.WORK / "group", ["one"]) as (endpoint,),
              self.proxy(endpoint, f"--data-dir={DATA / 'group-host'}", "--services-group=web") as proxy):
            save("group-host", wait_for(lambda: self.run_at(endpoint, "get --prefix /skydns-hosts/known/"), "the host's record"))
            for command in ("drain --host", "add job --instance=i3 --port=80 --check=ttl:1s --remove-after=1s"):
                self.tool("service", *command.split(), f"--proxy={proxy.endpoint}")

    def record_kept_host(self) -> None:
        host = DATA / "kept-host"
        (host / "services").mkdir(parents=True)
        (host / "services/web.yaml").write_text("services: [{name: web, instance: i4, port: 80, check: none, keep-if-lost: 1h}]")
        with self.members(support.WORK / "kept", ["one"]) as (endpoint,), self.kept_host(DATA, endpoint) as proxy:
            self.tool("service", "add", "api", "--instance=i5", "--port=80", "--check=none", "--keep-if-lost=10m", f"--proxy={proxy.endpoint}")
            wait_for(lambda: self.run_at(endpoint, "get --prefix /skydns-status/").count("#keep") == 2, "the markers")
            save("kept-host", self.run_at(endpoint, "get --prefix /skydns-status/"))
        proxy.log_path.unlink()

    def record_bucket(self) -> None:
        server = S3Server()
        self.addCleanup(server.stop)
        with (mock.patch.dict(os.environ, server.environment),
              self.members(support.WORK / "s3", ["one"], "--backup-to=s3://backups/bucket") as (endpoint,)):
            def ends_with_second_head() -> bool:
                revision = json.loads(self.run_at(endpoint, "put k v -wjson"))["header"]["revision"]
                wait_for(lambda: b"\ngatehouse_backup_revision %d\n" % revision in cluster.http_get(FIRST_PORTS["one"], "/metrics")[1], "the backup")
                return "/head2-" in [key for method, key in server.requests if method == "PUT" and "/head" in key][-1]

            wait_for(ends_with_second_head, "a second head")
        for key, content in server.objects.items():
            (DATA / key).parent.mkdir(parents=True, exist_ok=True)
            (DATA / key).write_bytes(content)

    def test_record(self) -> None:
        (version,) = re.findall(r"Gatehouse Version: (\S+)", subprocess.check_output([MEMBER_BINARY(), "--version"], text=True))
        archive = pathlib.Path(__file__).parent / "released" / f"{version}.tar.xz"
        self.assertFalse(archive.exists(), f"{archive} exists; delete it only if that version has not been released")
        self.record_one()
        self.record_three()
        self.record_users()
        self.record_group_host()
        self.record_kept_host()
        self.record_bucket()
        (DATA / "VERSION").write_text(f"Gatehouse Version: {version}\n")
        for log in DATA.glob("*.log"):
            log.unlink()
        with tarfile.open(archive, "x:xz") as files:
            files.add(DATA, "data", filter=anonymous)
        print(f"wrote {archive}")


if __name__ == "__main__":
    with contextlib.suppress(cluster.NotHere):
        network.enter()
    support.main()
