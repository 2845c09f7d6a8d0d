"""What the tests of continuous backup and rollback share."""

import base64
import json
import pathlib
import shutil

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post

BUMP = 1_000_000_000


def program(name):
    return pathlib.Path(support.PROXY).with_name(name)


def port(member):
    return int(member.endpoint.rpartition(":")[2])


def call(member, path, **body):
    status, answer = try_post(member, "/v3/" + path, body)
    assert status == 200, answer
    return answer


def put(member, key, value="v", **more):
    """Returns the revision."""
    return int(call(member, "kv/put", key=b64(key), value=b64(value), **more)["header"]["revision"])


def put_all(member, pairs):
    puts = [{"request_put": {"key": b64(key), "value": b64(value)}} for key, value in pairs.items()]
    answers = [call(member, "kv/txn", success=puts[i:i + 100]) for i in range(0, len(puts), 100)]
    return int(answers[-1]["header"]["revision"])


def pairs(member):
    return call(member, "kv/range", key=b64("\0"), range_end=b64("\0")).get("kvs", [])


def values(member):
    return {base64.b64decode(pair["key"]).decode("latin-1"): base64.b64decode(pair.get("value", "")).decode("latin-1")
            for pair in pairs(member)}


def metric(member, name):
    return support.metrics(member.health_port, "/metrics")["gatehouse_backup_" + name]


def wait_for_backup(member, revision):
    wait_for(lambda: member.check_alive() and metric(member, "revision") >= revision, f"a backup of revision {revision}", 40)


class Case(support.Case):
    def setUp(self):
        super().setUp()
        self.target = self.scratch() / "backup"
        self.environment = {}

    def members(self, count, *flags, backup=True):
        """The members of a new cluster, not yet started."""
        ports = [[cluster.free_port() for _ in range(3)] for _ in range(count)]
        peers = ",".join(f"m{i}=http://127.0.0.1:{each[1]}" for i, each in enumerate(ports))
        flags = ["--bcrypt-cost=4", *flags, *([f"--backup-to={self.target}"] if backup else [])]
        members = [cluster.Member(program("gatehouse-member"), f"m{i}", ports[i], peers, self.scratch(), flags, None)
                   for i in range(count)]
        for member in members:
            member.environment = self.environment
            self.keep(member)
        return members

    def member(self, *flags, backup=True):
        (member,) = self.members(1, *flags, backup=backup)
        member.start()
        if backup:
            wait_for_backup(member, 1)
        return member

    def found_without_backup(self, member):
        """Creates its cluster and stops it, for a target that a first start would refuse."""
        with_backup = member.argv
        member.argv = [word for word in with_backup if not word.startswith("--backup-to=")]
        member.start()
        member.stop()
        member.argv = with_backup

    def tool(self, *words, code=0):
        """Returns stdout followed by stderr."""
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        status, out, err = cluster.command("env", *variables, program("gatehousectl"), *words, timeout_s=60)
        self.assertEqual(status, code, out + err)
        return out + err

    def ctl(self, member, *words, code=0):
        return self.tool("--endpoints", member.endpoint, "--command-timeout=20s", "--dial-timeout=20s", *words, code=code)

    def generations(self):
        return json.loads(self.tool("backup", "list", self.target, "-w", "json"))

    def write_until_a_snapshot_can_expire(self, member, *prune_flags):
        """Counting snapshots is not enough: a later manifest must have recorded the age of the second one."""
        def can_expire():
            put(member, "k")
            return "delete: snapshots: 0," not in self.tool("backup", "prune", self.target, *prune_flags)
        wait_for(can_expire, "a snapshot that can expire")

    def restore(self, member, *flags, command="backup", source=None, code=0):
        """Destroys the member and restores its directory."""
        member.kill()
        shutil.rmtree(member.data_dir, ignore_errors=True)
        names = ("--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls")
        own = [f"{name}={member.argv[member.argv.index(name) + 1]}" for name in names]
        return self.tool(command, "restore", source or self.target, *own, *flags, code=code)

    def restored(self, *flags, binary=None):
        """A new running member with the contents of the backup."""
        (member,) = self.members(1, backup=False)
        member.argv[0] = str(binary or member.argv[0])
        self.restore(member, *flags)
        member.start()
        return member

    def enable_auth(self, member):
        for line in ("user add root:pw", "user grant-role root root", "user add app:pw2", "role add app",
                     "role grant-permission app readwrite app/ --prefix", "user grant-role app app", "auth enable"):
            self.ctl(member, *line.split())
