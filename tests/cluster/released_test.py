#!/usr/bin/env tests/python
"""What a released build stored opens whole in the programs of today.

released/*.tar.xz holds, in "data", what each such build left on the disk, and what it answered then:

    one/, m1/, m2/, m3/  data directories of a cluster of one and of a cluster of three
    mirror/              --mirror-dir of a proxy that had --mirror=/app/
    *.expected           all pairs (json), their number, the pairs at revision 100, leases, members, hash; of the mirror: pairs

record_release.py writes an archive. Those after 0.1.0.tar.xz also hold:

    users/, agent/       a member with authentication and v2 keys; --data-dir of a proxy with two services, one of them drained
    users.expected       users, the role app, a permitted and a refused read, a v2 directory, the services
    backup/              from 5d0c108 on: the --backup-to directory of one/
    backup.expected      "verified"; then pairs and leases, restored to the latest revision and to an earlier one
    *-state.expected     from 0.2.0 on: the history's ID, whether checksums cover the database, and the autopilot's pause
    drained-host/        from 0.3.0 on: --data-dir of a proxy whose host is drained, with a service that has metadata
    group-host/          from 0.4.0 on: --data-dir of a group's proxy, with a drained, failing service that has remove-after
    group-host.expected  the key and the value of that host's record
    dns-mirror/          from 0.4.0 on: --mirror-dir of a proxy with --dns-public, under authentication
    bucket/              from 0.4.0 on: the objects of an S3 backup whose last segment only a head2-SLOT object names
    kept-host/           from 0.5.0 on: --services-dir and --data-dir of a proxy with two services that have keep-if-lost
    kept-host.expected   their markers

Members go on at the addresses that their data names: in a network namespace of the test's own where one can be made.
"""

import base64
import contextlib
import http.client
import json
import pathlib
import re
import subprocess
import tarfile
import tempfile

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, Case
from tests.lib import cluster, dns_message, network
from tests.lib.cluster import wait_for

ARCHIVES = sorted((pathlib.Path(__file__).parent / "released").glob("*.tar.xz"))
FIRST_PORTS = {"one": 27100, "m1": 27110, "m2": 27120, "m3": 27130, "users": 27160, "restored": 27170}
OLD_REVISION = 100
# What the tests open. An archive with anything else needs a new test.
PARTS = {"VERSION", "one", "m1", "m2", "m3", "three", "mirror", "users", "agent", "backup", "one-state", "three-state",
         "drained-host", "group-host", "dns-mirror", "bucket", "kept-host"}
PIECE = 1 << 20
ZEROS = bytes(PIECE)


def unpack(archive, directory):
    """With holes for the zeros, of which a log's segment is full."""
    with tarfile.open(archive) as files:
        for entry in files:
            path = directory / entry.name
            if entry.isdir():
                path.mkdir(parents=True, exist_ok=True)
                path.chmod(0o700)
            elif entry.isfile():
                with files.extractfile(entry) as source, open(path, "wb") as to:
                    while piece := source.read(PIECE):
                        if ZEROS.startswith(piece):
                            to.seek(len(piece), 1)
                        else:
                            to.write(piece)
                    to.truncate(entry.size)
                path.chmod(0o600)
    return directory / "data"


def pairs_of(text):
    """Numbers as jq has them, through which the answers of a released build went: doubles."""
    return json.loads(text, parse_int=float)


class Expected:
    def __init__(self, path):
        lines = path.read_text().splitlines()
        self.pairs = pairs_of(lines[0])
        self.old_pairs = pairs_of(lines[2]) if len(lines) > 1 else []
        self.leases = [line for line in lines[3:] if " " not in line][:-1]
        self.members = [line for line in lines[3:] if ", started, " in line]
        self.hash = lines[-1]


def get_as_root(endpoint, path):
    with contextlib.closing(http.client.HTTPConnection(endpoint, timeout=support.CALL_TIMEOUT_S)) as connection:
        connection.request("GET", path, headers={"Authorization": "Basic " + base64.b64encode(b"root:pw").decode()})
        return json.load(connection.getresponse())


class ReleasedCase(Case):
    def tool(self, *words, code=0):
        """Output of today's tool, or its error message if it is expected to fail."""
        done = subprocess.run([MEMBER_BINARY().with_name("gatehousectl"), *map(str, words)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=support.CALL_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, code, f"{words}: {done.stdout}{done.stderr}")
        return done.stderr if code else done.stdout

    def pairs(self, endpoint, *words):
        return pairs_of(self.tool(f"--endpoints={endpoint}", "get", "", "--prefix", "-w", "json", *words))["kvs"]

    @contextlib.contextmanager
    def members(self, data, names, *flags, graceful=False):
        """Started on that data, with the addresses they had."""
        started = []
        for name in names:
            port = FIRST_PORTS[name]
            url, peer = (f"http://127.0.0.1:{port + i}" for i in range(2))
            started.append(cluster.Daemon(name, [
                MEMBER_BINARY(), "--name", name, "--data-dir", data / name, "--listen-client-urls", url, "--advertise-client-urls",
                url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"{name}={peer}",
                *flags], data))
        with contextlib.ExitStack() as stack:
            for member in started:
                self.keep(member)
                stack.callback(member.stop if graceful else member.kill)
                member.spawn()
            for member, name in zip(started, names):
                wait_for(lambda port=FIRST_PORTS[name], who=member: who.check_alive() and
                         (cluster.http_get(port, "/health") or (0,))[0] == 200, f"{name} to be healthy")
            yield [f"127.0.0.1:{FIRST_PORTS[name]}" for name in names]

    @contextlib.contextmanager
    def public_dns(self, data, endpoint):
        """A proxy that resolves the recorded name."""
        port = cluster.free_port()
        with cluster.Proxy([endpoint], MEMBER_BINARY().with_name("gatehouse-proxy"), support.WORK,
                           ["--user=root:pw", f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local", "--dns-public",
                            f"--mirror-dir={data / 'dns-mirror'}"]) as proxy:
            wait_for(lambda: bytes([10, 1, 2, 3]) in dns_message.ask(port, dns_message.question("public.cluster.local")), "the address")
            yield proxy

    def kept_host(self, data, endpoint):
        """The paths are relative, because the copy of a services file names it."""
        return cluster.Proxy([endpoint], MEMBER_BINARY().with_name("gatehouse-proxy"), data / "kept-host",
                             ["--services-dir=services", "--data-dir=data"])

    def own_state(self, endpoint: str, autopilot: bool) -> dict[str, object]:
        """What a member stores beyond etcd's data."""
        def history() -> str:
            found = str(get_as_root(endpoint, "/ui/members")["members"][0]["history"]["id"])
            return "" if found == "unknown" else found

        def confirmed() -> object:
            status = json.loads(self.tool(f"--endpoints={endpoint}", "autopilot", "status", "-w", "json"))
            return status["confirmed"] and status

        metrics = cluster.http_get(int(endpoint.rpartition(":")[2]), "/metrics")[1]
        state = {"history": wait_for(history, "the history"), "checksums": b"\ngatehouse_database_adopted 0\n" in metrics}
        if autopilot:
            state["paused"] = wait_for(confirmed, "the autopilot's state")["paused"]
        return state


class Released(ReleasedCase):
    @classmethod
    def setUpClass(cls):
        """Each archive is unpacked once, because no two tests use the same part."""
        super().setUpClass()
        cls.data = {archive.name: unpack(archive, pathlib.Path(tempfile.mkdtemp(dir=support.WORK))) for archive in ARCHIVES}
        cls.parts = {path.name.removesuffix(".expected") for data in cls.data.values() for path in data.iterdir()}

    def builds(self, part):
        """The data of each build whose archive has that part."""
        self.assertIn(part, self.parts)
        for name, data in self.data.items():
            if (data / part).exists():
                print(f"{name}: {part}", flush=True)
                yield data

    def check_members(self, data, names, expected, state):
        autopilot = "paused" in state
        with self.members(data, names, *(["--autopilot"] if autopilot else [])) as endpoints:
            for endpoint in endpoints:
                if state:
                    self.assertEqual(self.own_state(endpoint, autopilot), state)
                at = f"--endpoints={endpoint}"
                self.assertEqual(self.pairs(endpoint), expected.pairs)
                self.assertEqual(self.pairs(endpoint, f"--rev={OLD_REVISION}"), expected.old_pairs)
                self.assertEqual(sorted(self.tool(at, "lease", "list").splitlines()[1:]), expected.leases)
                self.assertEqual(self.tool(at, "member", "list").splitlines(), expected.members)
                self.assertEqual(self.tool(at, "endpoint", "hashkv").split(", ")[1], expected.hash)
            self.tool(f"--endpoints={endpoints[0]}", "put", "new", "1")

    def test_members_and_tool(self):
        for data in self.builds("one"):
            for names, answers in ((["one"], "one"), (["m1", "m2", "m3"], "three")):
                with self.subTest(members=names):
                    expected = Expected(data / f"{answers}.expected")
                    for name in names:
                        self.assertNotIn("problem", self.tool("check", "data-dir", data / name))
                        told = self.tool("hashkv", data / name / "member/snap/db").split(", ")
                        self.assertEqual(told[0], expected.hash)
                    state = data / f"{answers}-state.expected"
                    self.check_members(data, names, expected, json.loads(state.read_text()) if state.exists() else {})

    def test_mirror(self):
        """A proxy that finds no member answers from the copy."""
        for data in self.builds("mirror"):
            expected = Expected(data / "mirror.expected")
            nobody = f"127.0.0.1:{cluster.free_port()}"
            with cluster.Proxy([nobody], MEMBER_BINARY().with_name("gatehouse-proxy"), data,
                               ["--mirror=/app/", f"--mirror-dir={data / 'mirror'}"]) as proxy:
                wait_for(lambda: "serving serializable reads from disk" in proxy.log(), "the copy to be read")
                answer = pairs_of(self.tool(f"--endpoints={proxy.endpoint}", "get", "/app/", "--prefix", "--consistency=s", "-w",
                                              "json"))
            self.assertEqual(answer["kvs"], expected.pairs)

    def test_users_v2_keys_and_services(self):
        for data in self.builds("users"):
            *printed, refusal, v2_directory, services = (data / "users.expected").read_text().splitlines()
            self.assertNotIn("problem", self.tool("check", "data-dir", data / "users"))
            with self.members(data, ["users"], "--enable-v2") as (endpoint,):
                root, app = ([f"--endpoints={endpoint}", f"--user={user}"] for user in ("root:pw", "app:pw2"))
                output = self.tool(*root, "user", "list") + self.tool(*root, "role", "get", "app") + self.tool(*app, "get", "/app/k")
                self.assertEqual(output.splitlines(), printed)
                self.assertIn(refusal, self.tool(*app, "get", "/secret", code=1).splitlines())
                self.assertEqual(get_as_root(endpoint, "/v2/keys/dir?recursive=true")["node"], json.loads(v2_directory))
                self.check_services(data, endpoint, json.loads(services))

    def check_services(self, data, endpoint, expected):
        root = [f"--endpoints={endpoint}", "--user=root:pw"]
        self.tool(*root, "del", "/skydns", "--prefix")  # so that a record can only come from the proxy's files
        with cluster.Proxy([endpoint], MEMBER_BINARY().with_name("gatehouse-proxy"), data,
                           [f"--data-dir={data / 'agent'}", "--user=root:pw"]) as proxy:
            def instances():
                return get_as_root(proxy.endpoint, "/cluster/services")["instances"]
            wait_for(lambda: len(instances()) == len(expected), "the services to be published")
            self.assertCountEqual([[each["instance"], each["state"] == "drained"] for each in instances()], [row[1:] for row in expected])
            self.assertCountEqual([(each["service"], each["address"], each["state"]) for each in instances()], [
                ("cache.cluster.local", "127.0.0.1:5432", "drained"), ("db.cluster.local", "127.0.0.1:5432", "healthy")])

    def test_drained_host(self):
        for data in self.builds("drained-host"):
            empty = pathlib.Path(tempfile.mkdtemp(dir=data))
            with (self.members(empty, ["one"]) as endpoints,
                  cluster.Proxy(endpoints, MEMBER_BINARY().with_name("gatehouse-proxy"), data,
                                [f"--data-dir={data / 'drained-host'}"]) as proxy):
                (web,) = wait_for(lambda: get_as_root(proxy.endpoint, "/cluster/services")["instances"], "the service")
            self.assertEqual([web[field] for field in ("instance", "state", "reason", "meta")],
                             ["i2", "drained", "kernel", {"version": "2.1"}])

    def test_group_host(self):
        for data in self.builds("group-host"):
            with self.members(pathlib.Path(tempfile.mkdtemp(dir=data)), ["one"]) as (endpoint,):
                self.tool(f"--endpoints={endpoint}", "put", *(data / "group-host.expected").read_text().splitlines())
                (host,) = json.loads(self.tool(f"--endpoints={endpoint}", "service", "hosts", "-wjson"))["hosts"]
                self.assertEqual([host["group"], host["address"]], ["web", "127.0.0.1"])
                with cluster.Proxy([endpoint], MEMBER_BINARY().with_name("gatehouse-proxy"), data,
                                   [f"--data-dir={data / 'group-host'}"]) as proxy:
                    at = f"--proxy={proxy.endpoint}"
                    wait_for(lambda at=at: "job" in self.tool("service", "list", at), "the service")
                    self.tool("service", "resume", "--host", at)
                    wait_for(lambda at=at: "job" not in self.tool("service", "list", at), "its removal")

    def test_kept_host(self):
        for data in self.builds("kept-host"):
            (data / "kept-host/services/web.yaml").write_text("services: [")  # the proxy has to use its copy
            expected = (data / "kept-host.expected").read_text()
            with self.members(pathlib.Path(tempfile.mkdtemp(dir=data)), ["one"]) as (endpoint,), self.kept_host(data, endpoint):
                wait_for(lambda at=endpoint, expected=expected: self.tool(f"--endpoints={at}", "get", "--prefix", "/skydns-status/") == expected,
                         "the markers")

    def test_dns_mirror(self):
        for data in self.builds("dns-mirror"):
            with self.public_dns(data, f"127.0.0.1:{cluster.free_port()}") as proxy:
                self.assertIn(b'"state":"loading"', cluster.http_get(proxy.port, "/debug/mirrors")[1])

    def test_bucket(self):
        for data in self.builds("bucket"):
            self.tool("backup", "verify", data / "bucket")
            max((data / "bucket").rglob("*.log")).unlink()
            self.assertIn("problems found in the backup: 1", self.tool("backup", "verify", data / "bucket", code=1))

    def test_backup(self):
        for data in self.builds("backup"):
            self.tool("backup", "verify", data / "backup")
            latest, earlier = re.findall(r"(?m)^(\[.*)\n((?:\w+\n)*)found", (data / "backup.expected").read_text())
            revision = max(pair["mod_revision"] for pair in json.loads(earlier[0]))
            for (pairs, leases), flags in ((latest, []), (earlier, [f"--to-revision={revision}"])):
                directory, peer = pathlib.Path(tempfile.mkdtemp(dir=data)), f"http://127.0.0.1:{FIRST_PORTS['restored'] + 1}"
                self.tool("backup", "restore", data / "backup", "--name=restored", f"--data-dir={directory / 'restored'}",
                          f"--initial-cluster=restored={peer}", f"--initial-advertise-peer-urls={peer}", *flags)
                with self.members(directory, ["restored"]) as (endpoint,):
                    self.assertEqual(self.pairs(endpoint), pairs_of(pairs))
                    self.assertCountEqual(self.tool(f"--endpoints={endpoint}", "lease", "list").splitlines()[1:], leases.split())
                    self.tool(f"--endpoints={endpoint}", "put", "new", "1")

    def test_no_part_is_left_unopened(self):
        self.assertEqual(self.parts, PARTS)


if __name__ == "__main__":
    with contextlib.suppress(cluster.NotHere):
        network.enter()
    support.main()
