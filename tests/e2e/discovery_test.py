#!/usr/bin/env tests/python
"""--discovery-srv and names in peer URLs, with a name server of the test's own.    discovery_test.py [--proxy PROGRAM] [TEST]

They ask the servers of /etc/resolv.conf, on port 53. So the programs run in mount and network namespaces of their
own, where that file names a name server on loopback; that takes root, and the test says so and is skipped without.
"""

import fcntl
import json
import os
import pathlib
import re
import shutil
import socket
import struct
import subprocess
import sys
import threading
import unittest
import unittest.mock

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import try_post

INSIDE = "GATEHOUSE_E2E_INSIDE"  # names the directory with the files that are mounted in /etc
ETC = {"resolv.conf": "nameserver 127.0.0.1\noptions timeout:2\n", "hosts": "127.0.0.1 localhost\n"}
SERVFAIL, REFUSED = 2, 5
SKIPPED = 77  # the exit code that CMakeLists.txt tells CTest of


class NameServer(threading.Thread):
    """Answers SRV and A questions over UDP (RFC 1035, 2782) from dictionaries; NXDOMAIN for the rest."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(address)
        self.services = {}  # name: [(priority, weight, port, target)]
        self.hosts = set()  # the names of its own address
        self.address = address[0]
        self.errors = {}  # domain: the response code for the names in it
        self.delay_s = 0
        self.asked = []
        self.silent = False
        self.start()

    def run(self):
        while True:
            question, client = self.socket.recvfrom(4096)
            if self.delay_s:
                threading.Timer(self.delay_s, self.socket.sendto, (self.answer(question), client)).start()
            elif not self.silent:
                self.socket.sendto(self.answer(question), client)

    def answer(self, question):
        end, labels = 12, []
        while question[end]:
            labels.append(question[end + 1:end + 1 + question[end]].decode())
            end += 1 + question[end]
        name, kind = ".".join(labels).lower(), struct.unpack(">H", question[end + 1:end + 3])[0]
        self.asked.append(name)
        records = [struct.pack(">HHH", priority, weight, port) + self.encode(target)
                   for priority, weight, port, target in self.services.get(name, []) if kind == 33]
        if kind == 1 and name in self.hosts:
            records = [socket.inet_aton(self.address)]
        code = 0 if name in self.services or name in self.hosts else 3
        code = next((error for domain, error in self.errors.items() if name.endswith(domain)), code)
        # Authoritative answer, recursion as asked; one question, no other sections.
        out = question[:2] + struct.pack(">HHHHH", 0x8580 | code, 1, len(records), 0, 0) + question[12:end + 5]
        for data in records:
            out += b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 60, len(data)) + data
        return out

    @staticmethod
    def encode(name):
        return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def bring_loopback_up():
    """ip link set lo up, in a new network namespace."""
    get_flags, set_flags, up = 0x8913, 0x8914, 1
    with socket.socket() as any_socket:
        request = struct.pack("16sh14x", b"lo", 0)
        flags = struct.unpack("16sh14x", fcntl.ioctl(any_socket, get_flags, request))[1]
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sh14x", b"lo", flags | up))


def setUpModule():
    bring_loopback_up()
    Discovery.server = NameServer(("127.0.0.1", 53))
    Discovery.etcd = cluster.EtcdCluster(1, support.WORK / "etcd").start()
    unittest.addModuleCleanup(Discovery.etcd.stop)


class Discovery(Case):
    etcd = None
    server = None

    def setUp(self):
        super().setUp()
        self.server.services = {}
        self.server.asked = []
        self.server.silent = False
        self.member_port = int(self.etcd.endpoints[0].rpartition(":")[2])

    def discover(self, *flags, environment=None):
        self.port = cluster.free_port()
        return self.daemon(support.PROXY, "grpc-proxy", "start", "--discovery-srv=example.test",
                           f"--listen-addr=127.0.0.1:{self.port}", "--advertise-client-url=", *flags,
                           environment=environment)

    def wait_serving(self, proxy):
        wait_for(lambda: proxy.check_alive() and cluster.Proxy.READY in proxy.log(), "the proxy to serve")

    def test_records_name_the_members(self):
        self.server.services["_etcd-client._tcp.example.test"] = [(0, 10, self.member_port, "localhost")]
        proxy = self.discover("--insecure-discovery")
        self.wait_serving(proxy)
        self.assertIn("discovered endpoints by DNS", proxy.log())
        self.assertIn(f'"http://localhost:{self.member_port}"', proxy.log())
        self.assertEqual(support.put(self.port, "srv", "1")[0], 200)
        self.assertEqual(cluster.http_get(self.port, "/metrics")[0], 200)

    def test_without_roots_of_ones_own_the_domain_is_checked(self):
        # Any public authority vouches for a host that the records name.
        for names, status in (("DNS:example.test", 200), ("DNS:localhost", 503)):
            made = certificates.make(self.scratch(), names=names)
            with cluster.EtcdCluster(1, self.scratch(), tls=made, kind=cluster.OURS) as etcd:
                port = int(etcd.endpoints[0].rpartition(":")[2])
                self.server.services["_etcd-client-ssl._tcp.example.test"] = [(0, 0, port, "localhost")]
                proxy = self.discover(f"--cert={made.cert}", f"--key={made.key}", environment={"SSL_CERT_FILE": str(made.ca)})
                self.wait_serving(proxy)
                answer = support.put(self.port, "a", "1")
                self.assertEqual(answer[0], status, answer)

    def test_best_priority_first_and_name_suffix(self):
        self.server.services["_etcd-client-blue._tcp.example.test"] = [
            (20, 0, self.member_port, "localhost"), (10, 0, self.member_port, "127-0-0-1.example.test")]
        proxy = self.discover("--insecure-discovery", "--discovery-srv-name=blue")
        self.wait_serving(proxy)
        line = next(json.loads(line) for line in proxy.log().splitlines() if "discovered endpoints" in line)
        self.assertEqual(line["endpoints"], [f"http://127-0-0-1.example.test:{self.member_port}",
                                             f"http://localhost:{self.member_port}"])
        self.assertEqual(support.get(self.port, "a")[0], 200)  # the first cannot be resolved
        members = json.loads(cluster.http_get(self.port, "/debug/upstreams")[1])["items"]
        self.assertEqual({(member["endpoint"], member["priority"]) for member in members},
                         {(f"http://127-0-0-1.example.test:{self.member_port}", 10), (f"http://localhost:{self.member_port}", 20)})

    def test_the_tool_orders_endpoints_by_priority_and_weight(self):
        tool = os.environ.get("GATEHOUSECTL", os.path.join(os.path.dirname(support.PROXY), "gatehousectl"))
        words = (tool, "--discovery-srv=example.test", "--insecure-discovery", "snapshot", "save", self.scratch() / "db")
        self.assertIn("lookup _etcd-client._tcp.example.test: no such host", cluster.command(*words)[2])
        self.server.services["_etcd-client._tcp.example.test"] = [
            (1, 9, 3, "localhost"), (0, 1, 2, "localhost"), (0, 5, 1, "localhost")]
        # This command refuses several endpoints, and lists them.
        self.assertIn("[http://localhost:1 http://localhost:2 http://localhost:3]", cluster.command(*words)[2])

    def test_a_dry_run_waits_for_the_hosts_address(self):
        self.server.silent = True
        work = self.scratch()
        (work / "source").write_text("{{host.address}}")
        template = {"source": f"{work}/source", "destination": f"{work}/file", "keys": "/k/"}
        (work / "proxy.yaml").write_text(json.dumps({"templates": [template]}))
        code, out, err = cluster.command(support.PROXY, f"--config-file={work}/proxy.yaml", "--dry-run-template=all",
                                         f"--endpoints=slow.example.test:1,{self.etcd.endpoints[0]}")
        self.assertEqual((code, out), (0, "127.0.0.1"), err)

    def test_clear_text_needs_insecure_discovery(self):
        self.server.services["_etcd-client._tcp.example.test"] = [(0, 0, self.member_port, "localhost")]
        proxy = self.discover()
        self.assertEqual(proxy.process.wait(30), 1)
        self.assertIn("--insecure-discovery", proxy.log())
        self.assertEqual(set(self.server.asked), {"_etcd-client-ssl._tcp.example.test"})

    def test_no_records(self):
        proxy = self.discover("--insecure-discovery")
        self.assertEqual(proxy.process.wait(30), 1)
        self.assertIn("--discovery-srv example.test", proxy.log())
        self.assertIn("_etcd-client._tcp.example.test", proxy.log())

    def test_a_silent_name_server(self):
        self.server.silent = True
        proxy = self.discover()
        self.assertEqual(proxy.process.wait(40), 1)
        self.assertIn("_etcd-client-ssl._tcp.example.test", proxy.log())


class Members(Case):
    """Members of a new cluster, named by DNS alone."""

    def setUp(self):
        super().setUp()
        self.server = Discovery.server
        self.server.services = {}
        self.server.silent = False
        self.ports = [(cluster.free_port(), cluster.free_port()) for _ in range(3)]

    def member(self, number, *flags, scheme="http", environment=None):
        client, peer = self.ports[number]
        return self.daemon(cluster.server_binary(cluster.OURS), f"--name=m{number}", f"--data-dir={self.scratch()}/data",
                           "--discovery-srv=example.test", f"--listen-client-urls=http://127.0.0.1:{client}",
                           f"--advertise-client-urls=http://127.0.0.1:{client}", f"--listen-peer-urls={scheme}://127.0.0.1:{peer}",
                           f"--initial-advertise-peer-urls={scheme}://127.0.0.1:{peer}", *flags, name=f"m{number}",
                           environment=environment)

    def test_records_make_a_cluster(self):
        # Their hosts are names; the members advertise addresses.
        self.server.services["_etcd-server._tcp.example.test"] = [(0, 0, peer, "localhost") for _, peer in self.ports]
        members = [self.member(number) for number in range(3)]
        for member in members:
            wait_for(lambda member=member: member.check_alive() and "ready to serve client requests" in member.log(), member.name)
        self.assertEqual(support.put(self.ports[0][0], "srv", "1")[0], 200)
        self.assertEqual(support.get(self.ports[2][0], "srv")[0], 200)

        def names():
            status, answer = try_post(self.ports[1][0], "/v3/cluster/member/list", {})
            return status == 200 and sorted(each.get("name", "") for each in answer["members"]) == ["m0", "m1", "m2"]
        wait_for(names, "the members to have told their names")

    def test_peers_have_the_certificate_of_the_domain(self):
        made = certificates.make(self.scratch(), names="DNS:example.test")
        self.server.services["_etcd-server-ssl._tcp.example.test"] = [(0, 0, peer, "localhost") for _, peer in self.ports]
        members = [self.member(number, f"--peer-cert-file={made.cert}", f"--peer-key-file={made.key}", scheme="https",
                               environment={"SSL_CERT_FILE": str(made.ca)}) for number in range(3)]
        for member in members:
            wait_for(lambda member=member: member.check_alive() and "ready to serve client requests" in member.log(), member.name)
        self.assertEqual(support.put(self.ports[0][0], "srv", "1")[0], 200)

    def test_the_search_list_completes_the_domain(self):
        self.server.services["_etcd-server._tcp.example.test.cluster.test"] = [(0, 0, self.ports[0][1], "localhost")]
        member = self.member(0, environment={"LOCALDOMAIN": "cluster.test"})
        wait_for(lambda: member.check_alive() and "ready to serve client requests" in member.log(), member.name)
        self.assertEqual(support.put(self.ports[0][0], "srv", "1")[0], 200)

    def test_it_must_be_among_them(self):
        self.server.services["_etcd-server._tcp.example.test"] = [(0, 0, peer, "localhost") for _, peer in self.ports[:2]]
        member = self.member(2)
        self.assertEqual(member.process.wait(30), 1)
        self.assertIn('cannot find local etcd member \\"m2\\" in SRV records', member.log())

    def test_the_scheme_must_be_its_own(self):
        self.server.services["_etcd-server-ssl-blue._tcp.example.test"] = [(0, 0, peer, "localhost") for _, peer in self.ports]
        member = self.member(0, "--discovery-srv-name=blue")
        self.assertEqual(member.process.wait(30), 1)
        self.assertIn("scheme mismatch", member.log())

    def test_no_records(self):
        member = self.member(0)
        self.assertEqual(member.process.wait(30), 1)
        self.assertIn("--discovery-srv example.test", member.log())


class Spellings(Case):
    """One peer URL is written in two ways, and its name reaches DNS after the program has started."""

    NAME = "late.example.test"

    def setUp(self):
        super().setUp()
        self.server = Discovery.server
        self.server.services, self.server.hosts, self.server.silent = {}, set(), False
        self.client, self.peer = cluster.free_port(), cluster.free_port()
        self.by_name, self.by_address = (f"http://{host}:{self.peer}" for host in (self.NAME, "127.0.0.1"))

    def member(self, advertised, *flags):
        client = f"http://127.0.0.1:{self.client}"
        return self.daemon(cluster.server_binary(cluster.OURS), "--name=late", f"--data-dir={self.scratch()}/data",
                           f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                           f"--listen-peer-urls={self.by_address}", f"--initial-advertise-peer-urls={advertised}", *flags,
                           name="late", environment={"LOCALDOMAIN": "example.test"})

    def publish_name_for(self, program):
        wait_for(lambda: program.check_alive() and "failed to resolve a peer URL" in program.log(), "a progress message")
        self.server.hosts.add(self.NAME)

    def check_start(self, advertised, *flags):
        member = self.member(advertised, *flags)
        self.publish_name_for(member)
        wait_for(lambda: member.check_alive() and "ready to serve client requests" in member.log(), "the member to serve")
        self.assertEqual(support.put(self.client, "key", "value")[0], 200)

    def check_join(self, added, advertised, *flags):
        first = self.enterContext(cluster.EtcdCluster(1, self.scratch(), flags, kind=cluster.OURS)).members[0]
        port = int(first.endpoint.rpartition(":")[2])
        self.assertEqual(try_post(port, "/v3/cluster/member/add", {"peerURLs": [added]})[0], 200)
        self.check_start(advertised,
                         f"--initial-cluster=first={first.peer_url.replace('127.0.0.1', 'localhost')},late={advertised}",
                         "--initial-cluster-state=existing", *flags)

    def test_founder(self):
        self.check_start(self.by_address, f"--initial-cluster=late={self.by_name}")

    def test_srv_record(self):
        self.server.services["_etcd-server._tcp.example.test"] = [(0, 0, self.peer, self.NAME)]
        self.check_start(self.by_address, "--discovery-srv=example.test")

    def test_added_by_name_and_started_by_address(self):
        self.check_join(self.by_name, self.by_address)

    def test_added_by_full_name_and_started_by_short_name(self):
        self.check_join(self.by_name, f"http://late:{self.peer}")

    def test_autopilot_founder(self):
        self.check_start(self.by_address, f"--initial-cluster=late={self.by_name}", "--autopilot")

    def test_autopilot_added_by_name_and_started_by_address(self):
        self.check_join(self.by_name, self.by_address, "--autopilot")

    def test_restore(self):
        tool = os.environ.get("GATEHOUSECTL", os.path.join(os.path.dirname(support.PROXY), "gatehousectl"))
        work, source = self.scratch(), Discovery.etcd.endpoints[0]
        self.assertEqual(cluster.command(tool, f"--endpoints={source}", "snapshot", "save", work / "db")[0], 0)
        restore = self.daemon(tool, "snapshot", "restore", work / "db", f"--data-dir={work}/data", "--name=late",
                              f"--initial-cluster=late={self.by_name}", f"--initial-advertise-peer-urls={self.by_address}",
                              name="restore")
        self.publish_name_for(restore)
        self.assertEqual(restore.process.wait(30), 0, restore.log())


class HostResolver(Case):
    """Names mean what they mean to the host's other programs."""

    @classmethod
    def setUpClass(cls):
        # The members listen on the address of the first.
        cls.first, cls.second = Discovery.server, NameServer(("127.0.0.2", 53))

    def setUp(self):
        super().setUp()
        self.restore()
        self.addCleanup(self.restore)
        self.port = int(Discovery.etcd.endpoints[0].rpartition(":")[2])

    def restore(self):
        for server in self.first, self.second:
            server.services, server.hosts, server.errors, server.asked, server.silent, server.delay_s = {}, set(), {}, [], False, 0
        for name, text in ETC.items():
            self.write(name, text)

    def write(self, name, text):
        pathlib.Path(os.environ[INSIDE], name).write_text(text, encoding="utf-8")

    def put(self, *flags):
        """The tool's exit code, output and errors."""
        return cluster.command(cluster.GATEHOUSECTL, *flags, "--dial-timeout=10s", "--command-timeout=10s", "put", "k", "v")

    def test_a_failing_name_is_asked_for_as_often_as_the_options_say(self):
        self.write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:5 attempts:2\n")
        self.first.errors["example.test"] = SERVFAIL
        member = self.daemon(cluster.server_binary(cluster.OURS), f"--data-dir={self.scratch()}/data",
                             f"--listen-client-urls=http://127.0.0.1:{cluster.free_port()}", "--advertise-client-urls=http://127.0.0.1:1",
                             "--initial-cluster=default=http://db.example.test:2380", name="member")
        wait_for(lambda: member.check_alive() and member.log().count("failed to resolve a peer URL") >= 3, "three failed lookups")
        self.assertIn("Temporary failure", member.log())
        self.assertLess(len(self.first.asked), 40)

    def test_repeated_lookups_succeed_with_a_timeout_option(self):
        self.write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:5\n")
        names = [f"m{number}.example.test" for number in range(40)]
        self.first.hosts = set(names)
        # This member looks all of them up on one thread.
        client, peer = cluster.free_port(), cluster.free_port()
        member = self.daemon(cluster.server_binary(cluster.OURS), f"--data-dir={self.scratch()}/data",
                             f"--listen-client-urls=http://127.0.0.1:{client}", f"--advertise-client-urls=http://127.0.0.1:{client}",
                             f"--listen-peer-urls=http://127.0.0.1:{peer}",
                             "--initial-advertise-peer-urls=" + ",".join(f"http://127.0.0.1:{peer + i}" for i in range(len(names))),
                             "--initial-cluster=" + ",".join(f"default=http://{name}:{peer + i}" for i, name in enumerate(names)),
                             name="member")
        wait_for(lambda: member.check_alive() and re.search("ready to serve client requests|failed to resolve", member.log()), "the start")
        self.assertNotIn("failed to resolve", member.log())

    def test_a_slow_nameserver_is_not_overruled_by_the_next(self):
        self.write("resolv.conf", "nameserver 127.0.0.1\nnameserver 127.0.0.2\nsearch own.test other.test\n")
        self.first.delay_s = 1.3
        self.first.hosts, self.second.hosts = {"db.own.test"}, {"db.other.test"}
        self.assertEqual(self.put(f"--endpoints=db:{self.port}")[:2], (0, "OK\n"))
        self.first.services["_etcd-client._tcp.db.own.test"] = [(0, 0, self.port, "localhost")]
        self.first.services["_etcd-client-ssl._tcp.db.own.test"] = [(0, 0, 1, "localhost")]
        self.assertEqual(self.put("--discovery-srv=db", "--insecure-discovery")[:2], (0, "OK\n"))
        self.assertEqual(self.second.asked, [])

    def test_a_refused_search_domain_does_not_lead_to_a_later_one(self):
        self.write("resolv.conf", "nameserver 127.0.0.1\nsearch own.test other.test\n")
        self.first.errors["own.test"], self.first.hosts = REFUSED, {"db.other.test"}
        self.assert_logs(self.proxy([f"db:{self.port}"]), "lookup db")
        self.assertNotIn("db.other.test", self.first.asked)

    def test_a_name_has_all_addresses_of_the_hosts_file_without_host_conf(self):
        self.write("hosts", "127.0.0.3 db.example.test\n127.0.0.1 db.example.test\n")
        endpoint = f"db.example.test:{self.port}"
        with unittest.mock.patch.dict(os.environ, RESOLV_HOST_CONF="/dev/null"):
            self.assertEqual(self.put(f"--endpoints={endpoint}")[:2], (0, "OK\n"))
            proxy = self.proxy([endpoint])
        wait_for(lambda: support.put(proxy.port, "k", "v")[0] == 200, "the proxy to reach the second address")

    def test_srv_records_are_found_beyond_a_failing_search_domain(self):
        self.write("resolv.conf", "nameserver 127.0.0.1\nsearch broken.test\noptions ndots:5\n")
        self.first.errors["broken.test"] = SERVFAIL
        self.first.services["_etcd-client._tcp.example.test"] = [(0, 0, self.port, "localhost")]
        flags = "--discovery-srv=example.test", "--insecure-discovery"
        self.assertEqual(self.put(*flags)[:2], (0, "OK\n"))
        self.assert_logs(self.daemon(support.PROXY, f"--listen-addr=127.0.0.1:{cluster.free_port()}", *flags), "discovered endpoints")

    def test_a_failed_srv_lookup_is_not_reported_as_a_missing_name(self):
        flags = "--discovery-srv=example.test", "--insecure-discovery"
        self.first.errors = {f"_etcd-{role}-ssl._tcp.example.test": SERVFAIL for role in ("client", "server")}
        self.assertIn("-ssl._tcp.example.test: Temporary failure", self.put(*flags)[2])
        member = cluster.server_binary(cluster.OURS), flags[0], f"--data-dir={self.scratch()}/data"
        for argv in (member, (support.PROXY, *flags)):
            program = self.daemon(*argv)
            self.assertEqual(program.process.wait(30), 1)
            self.assertIn("-ssl._tcp.example.test: Temporary failure", program.log())


def enter():
    """Runs this program again inside namespaces of its own; returns its exit code."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "-mn", "true"], capture_output=True).returncode != 0:
        shutil.rmtree(support.WORK)
        print("skipped: namespaces of its own, for a private /etc/resolv.conf, take root")
        return SKIPPED
    for name, text in ETC.items():
        (support.WORK / name).write_text(text)
    script = f'for file in {" ".join(ETC)}; do mount --bind "$0/$file" "$(readlink -f "/etc/$file")"; done; exec "$@"'
    child = subprocess.Popen([*cluster.DIE_WITH_PARENT, "unshare", "-mn", "sh", "-ec", script, support.WORK, sys.executable,
                              *sys.argv],
                             env={**os.environ, INSIDE: str(support.WORK), "GATEHOUSE_ORACLE": str(cluster.oracle_bin())})
    try:
        return child.wait()
    finally:
        if child.poll() is None:
            child.kill()
        shutil.rmtree(support.WORK, ignore_errors=True)


if __name__ == "__main__":
    if INSIDE in os.environ:
        support.main()
    else:
        sys.exit(enter())
