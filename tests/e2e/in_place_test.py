#!/usr/bin/env tests/python
"""Members and proxy started with command lines, files and certificates that an etcd was started with.

    in_place_test.py [--proxy PROGRAM] [TEST]
"""

import json
import pathlib
import socket
import ssl
import subprocess

from tests.e2e import support
from tests.e2e.support import Case, curl
from tests.lib import certificates, cluster
from tests.lib.cluster import try_ctl, wait_for
from tests.lib.etcd_rest import try_post
from tests.lib.go_cases import needs_go


def urls(client, peer, peer_scheme="http"):
    """The flags of a member that listens on these ports."""
    return [f"--{use}-urls={scheme}://127.0.0.1:{port}" for use, scheme, port in (
        ("listen-client", "http", client), ("advertise-client", "http", client),
        ("listen-peer", peer_scheme, peer), ("initial-advertise-peer", peer_scheme, peer))]


class InPlace(Case):
    def member(self, *flags, name="m1"):
        return self.daemon(cluster.server_binary(cluster.OURS), f"--name={name}", f"--data-dir={self.scratch()}/data", *flags,
                           name=name)

    def wait_ready(self, *members):
        for member in members:
            wait_for(lambda member=member: member.check_alive() and "ready to serve client requests" in member.log(), member.name)

    def test_both_schemes_on_one_port(self):
        made = certificates.make(self.scratch())
        port = cluster.free_port()
        both = f"http://127.0.0.1:{port},https://127.0.0.1:{port}"
        self.wait_ready(self.member(f"--listen-client-urls={both}", f"--advertise-client-urls={both}",
                                    f"--listen-peer-urls=http://127.0.0.1:{cluster.free_port()}",
                                    f"--cert-file={made.cert}", f"--key-file={made.key}"))
        code, _, err = try_ctl(f"http://127.0.0.1:{port}", "put", "k", "v")
        self.assertEqual(code, 0, err)
        code, out, err = try_ctl(f"https://127.0.0.1:{port}", "--cacert", made.ca, "get", "k", "--print-value-only")
        self.assertEqual((code, out), (0, "v\n"), err)
        self.assertEqual(curl("--cacert", made.ca, f"https://127.0.0.1:{port}/health")[1], "2 200")
        self.assertEqual(curl(f"http://127.0.0.1:{port}/health")[1], "1.1 200")

    def peer_answer(self, port, made):
        """What a peer with this certificate is answered at /version; nothing if it is thrown out."""
        context = made.client_context()
        try:
            with socket.create_connection(("127.0.0.1", port), 10) as raw, \
                    context.wrap_socket(raw, server_hostname="127.0.0.1") as secure:
                secure.sendall(b"GET /version HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
                return support.read_all(secure)
        except (ssl.SSLError, ConnectionError):
            return b""

    def test_a_peer_with_the_certificate_of_another_host(self):
        mine = certificates.make(self.scratch())
        strange = certificates.make(self.scratch(), names="IP:10.9.9.9", authority=mine)
        for lax in (False, True):
            peer = cluster.free_port()
            member = self.member(*urls(cluster.free_port(), peer, "https"), f"--peer-cert-file={mine.cert}",
                                 f"--peer-key-file={mine.key}", f"--peer-trusted-ca-file={mine.ca}",
                                 f"--peer-skip-client-san-verification={str(lax).lower()}")
            self.wait_ready(member)
            self.assertIn(b"etcdserver", self.peer_answer(peer, mine))
            answer = self.peer_answer(peer, strange)
            if lax:
                self.assertIn(b"etcdserver", answer)
            else:
                self.assertEqual(answer, b"")
                self.assertIn("10.9.9.9", self.assert_logs(member, "rejected connection on peer endpoint"))

    def discovers(self, kind, number, size, service, token, *flags):
        client = cluster.free_port()
        daemon = self.daemon(cluster.server_binary(kind), f"--name=m{number}", f"--data-dir={self.scratch()}/data",
                             *urls(client, cluster.free_port()), f"--discovery-endpoints={service}", f"--discovery-token={token}",
                             *flags, name=f"m{number} of {size}")
        daemon.port = client
        return daemon

    def discover(self, kinds):
        with cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS) as service:
            endpoint = service.endpoints[0]
            code, _, err = try_ctl(endpoint, "put", "/_etcd/registry/blue/_config/size", str(len(kinds)))
            self.assertEqual(code, 0, err)
            members = [self.discovers(kind, number, len(kinds), endpoint, "blue") for number, kind in enumerate(kinds)]
            self.wait_ready(*members)
            self.assertEqual(support.put(members[0].port, "found", "1")[0], 200)
            self.assertEqual(support.get(members[-1].port, "found")[0], 200)
            _, listed = try_post(members[0].port, "/v3/cluster/member/list")
            self.assertEqual(len(listed["members"]), len(kinds))
            late = self.discovers(cluster.OURS, 9, len(kinds), endpoint, "blue")
            self.assertEqual(late.process.wait(30), 1)
            self.assertIn("discovery: cluster is full", late.log())
            unknown = self.discovers(cluster.OURS, 9, len(kinds), endpoint, "green")
            self.assertEqual(unknown.process.wait(30), 1)
            self.assertIn("discovery: size key not found", unknown.log())

    def test_a_cluster_found_through_another(self):
        self.discover([cluster.OURS] * 3)

    def test_discovery_logs_in_if_the_service_requires_it(self):
        with cluster.EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], kind=cluster.OURS) as service:
            endpoint = service.endpoints[0]
            for token, commands in (("open", []), ("closed", ["user add root:secret", "auth enable"])):
                for command in (f"put /_etcd/registry/{token}/_config/size 1", *commands):
                    code, _, err = try_ctl(endpoint, *command.split())
                    self.assertEqual(code, 0, err)
                self.wait_ready(self.discovers(cluster.OURS, 0, 1, endpoint, token, "--discovery-user=root", "--discovery-password=secret"))
            refused = self.discovers(cluster.OURS, 1, 1, endpoint, "closed", "--discovery-user=root", "--discovery-password=wrong")
            self.assert_logs(refused, "authentication failed")
            joined = self.discovers(cluster.OURS, 2, 1, endpoint, "closed", "--discovery-user=root:marked")
            self.assert_logs(joined, "authentication failed")
            self.assertNotIn("marked", joined.log())

    @needs_go
    def test_one_of_both_kinds_is_found_too(self):
        try:
            cluster.oracle_go_bin()
        except cluster.NotHere as why:
            self.skipTest(str(why))
        self.discover([cluster.OURS, cluster.ETCD_37, cluster.OURS])

    def test_large_values_and_members_through_the_proxy(self):
        with cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS, flags=("--max-request-bytes=10485760",)) as etcd:
            port = cluster.free_port()
            self.serving(support.PROXY, "grpc-proxy", f"--endpoints={etcd.endpoints[0]}", "start",
                         f"--listen-addr=127.0.0.1:{port}", "--max-send-bytes=10485760")
            self.assertEqual(support.put(port, "large", b"x" * (3 << 20))[0], 200)
            code, out, err = try_ctl(f"127.0.0.1:{port}", "member", "list", "-w", "json")
            self.assertEqual(code, 0, err)
            self.assertEqual(json.loads(out)["members"][0]["clientURLs"], [f"127.0.0.1:{port}"])

    def check(self, program, text, *flags):
        file = self.scratch() / "file"
        file.write_bytes(text)
        before = set(pathlib.Path(file.parent).iterdir())
        done = subprocess.run([program, "--config-file", file, "--check-config", *flags], cwd=file.parent, capture_output=True,
                              text=True, timeout=30, check=False)
        self.assertEqual(set(pathlib.Path(file.parent).iterdir()), before, "a check creates nothing")
        return done.returncode, done.stdout.replace(str(file), "F"), done.stderr

    def test_check_config(self):
        member = cluster.server_binary(cluster.OURS)
        for program, right, wrong, lines in (
                (member, "name: x\ninitial-cluster: x=http://localhost:2380\n", "nmae: x\nsnapshot-count: many\n",
                 "F:2: snapshot-count: invalid value \"many\": parse error\nF:1: nmae: unknown key; did you mean name?\n"),
                (support.PROXY, "endpoints: [a:1]\n", "endpoints: a\ntheads: 1\n",
                 "F:2: theads: unknown key; did you mean threads?\nF:1: --endpoints: address \"a\": missing port; use host:port\n")):
            for encoding in ("utf-8", "utf-8-sig", "utf-16"):
                for end in ("\n", "\r\n", "\r"):
                    self.assertEqual(self.check(program, right.replace("\n", end).encode(encoding))[:2],
                                     (0, "the configuration is right\n"))
                    self.assertEqual(self.check(program, wrong.replace("\n", end).encode(encoding))[:2], (1, lines))
            code, _, err = self.check(program, b"{}")
            self.assertEqual((code, "no settings in" in err), (0, True), err)
            for text in (b"", b"# only a comment\n"):
                code, out, _ = self.check(program, text)
                self.assertEqual((code, "F is empty" in out), (1, True), out)


if __name__ == "__main__":
    support.main()
