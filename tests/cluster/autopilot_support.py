"""What the autopilot tests share."""

import json
import shutil
import subprocess

from tests.cluster import support
from tests.cluster.support import Case
from tests.lib import cluster, etcd_rest
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

CANARY = "written before the incident"


def call(member, path, body=None, token=None):
    """The JSON of a REST call, or of a GET without `body`. Failures have a "code"."""
    method, headers = "GET" if body is None else "POST", {"Authorization": token} if token else {}
    try:
        return json.loads(etcd_rest.request(member, method, path, body, headers, timeout_s=10).data)
    except etcd_rest.NO_RESPONSE as error:
        return {"code": 14, "message": str(error)}


def put(member, key, value="v"):
    """The error message, or None."""
    return call(member, "/v3/kv/put", {"key": b64(key), "value": b64(value)}).get("message")


def wipe(member):
    member.kill()
    shutil.rmtree(member.data_dir)


def without_checksums(database: bytes) -> bytes:
    """As etcd leaves a file: both meta pages end after 80 bytes."""
    page = int.from_bytes(database[24:28], "little")
    return database[:80].ljust(page, b"\0") + database[page:page + 80].ljust(page, b"\0") + database[2 * page:]


def corrupt(member, checksums=True):
    """Changes a value in the database. Without checksums, only a comparison with other members can show it."""
    member.stop()
    file = member.data_dir / "member/snap/db"
    assert CANARY.encode() in file.read_bytes()
    changed = file.read_bytes().replace(CANARY.encode(), CANARY.upper().encode())
    file.write_bytes(changed if checksums else without_checksums(changed))


def await_log(member, text):
    wait_for(lambda: text in member.log() or not member.check_alive(), f"{member.name} to log {text!r}")


class AutopilotCase(Case):
    login = None  # the body of an authentication request

    def prepare(self, *flags, count=3):
        return self.members_of([support.MEMBER_BINARY()] * count, ["--autopilot", *flags], start=False)

    def start(self, members):
        members.start()
        wait_for(lambda: put(members[0], "canary", CANARY) is None, "a write")
        for member in members:
            self.await_member(member)
        return members

    def cluster(self, *flags, count=3):
        return self.start(self.prepare(*flags, count=count))

    def newcomer(self, members, name, through):
        """A member whose command line has --join instead of the --initial-cluster flags; not started."""
        member = members.new_member(name, support.MEMBER_BINARY())
        member.argv = [*support.without_first_start(member.argv), f"--initial-advertise-peer-urls={member.peer_url}",
                       f"--join={through.peer_url}"]
        member.argv.remove("--autopilot")
        return member

    def mount(self, member, directory, size_mib):
        directory.mkdir(parents=True)
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_mib}m,mode=0700", "autopilot", directory],
                          check=False).returncode:
            raise cluster.NotHere("mounting a tmpfs needs root")
        self.addCleanup(subprocess.run, ["umount", directory], check=True)
        self.addCleanup(member.kill)

    def call(self, member, path, body=None):
        return call(member, path, body, self.login and call(member, "/v3/auth/authenticate", self.login).get("token"))

    def listed(self, through):
        answer = self.call(through, "/v3/cluster/member/list", {"linearizable": True})
        return {each.get("name"): each for each in answer.get("members", [])}

    def await_member(self, member, former=None):
        """Waits until it is a voter whose ID is not `former`, and checks its data. Returns the ID."""
        def voter():
            member.check_alive()
            entry = self.listed(member).get(member.name, {})
            return entry.get("clientURLs") and not entry.get("isLearner") and entry["ID"] != former and entry["ID"]
        identity = wait_for(voter, f"{member.name} to be a voter")
        pairs = wait_for(lambda: self.call(member, "/v3/kv/range", {"key": b64("canary")}).get("kvs"), "a read")
        self.assertEqual(pairs[0]["value"], b64(CANARY))
        return identity

    def await_actions(self, member, *expected):
        """Waits until the page shows these successful actions in this order, possibly among others. Returns all."""
        def shown():
            actions = self.call(member, "/ui/members").get("autopilot", {}).get("actions", [])[::-1]
            names = (each["action"] for each in actions if each["reason"] and not each["error"])
            return all(name in names for name in expected) and actions
        return wait_for(shown, f"the page to show {expected}")
