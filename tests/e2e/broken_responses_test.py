#!/usr/bin/env tests/python
"""A response that is interrupted halfway arrives whole, or fails in a way that no client can take for success.

    broken_responses_test.py [--proxy PROGRAM] [TEST]
"""

import http.client
import json
import random
import socket
import ssl
import struct
import subprocess

from tests.e2e import h2, support
from tests.e2e.auth_support import AuthCase
from tests.e2e.large_responses_test import LIST, LIST_IN_TXN, MB, PROXIES, REST_LIST, metric, pairs, port_of
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import DELETE, RANGE, TXN, Answer, message
from tests.lib.etcd_rest import b64, try_post

DATA = [(b"/k/%02d" % i, random.Random(i).randbytes(MB)) for i in range(12)]
BROKEN = (http.client.IncompleteRead, ConnectionError)


class Download:
    """A gRPC call that has begun to receive its response. Like jetcd, it uses a complete message whatever the status says."""

    def __init__(self, case, server, path=RANGE, request=LIST):
        self.connection = h2.Connection(case.enterContext(support.connect(port_of(server))))
        self.connection.send(h2.grpc_request(1, path, request))
        self.body = bytearray(self.connection.read_until(h2.DATA)[3])

    def grant(self, size):
        self.connection.send(b"".join(h2.frame(h2.WINDOW_UPDATE, 0, stream, struct.pack(">I", size)) for stream in (0, 1)))

    def read(self, size):
        self.grant(size)
        goal = len(self.body) + size
        while len(self.body) < goal and (frame := self.connection.read()) and frame[0] not in (h2.HEADERS, h2.RST_STREAM):
            self.body += frame[3] if frame[0] == h2.DATA else b""

    def finish(self):
        """The message; None if it is truncated."""
        self.read(100 * MB)
        return Answer(bytes(self.body[5:])) if len(self.body) == 5 + int.from_bytes(self.body[1:5], "big") else None


class BrokenCase(AuthCase):
    def members(self, size=1, *flags, kind=cluster.OURS):
        members = cluster.EtcdCluster(size, self.scratch(), flags, kind=kind).start().members
        for member in members:
            self.keep(member)
        client = self.client(members[0].endpoint)
        for prefix in (b"", b"/tenant"):
            for key, value in DATA:
                client.put(prefix + key, value)
        return members

    def proxies(self, members, *more):
        return [self.proxy([member.endpoint for member in members], *flags, *more) for name, flags in PROXIES.items() if name != "mirror"]

    def rest_list(self, port, headers=None):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=support.CALL_TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/kv/range", json.dumps(REST_LIST), headers or {})
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        response = connection.getresponse()
        self.assertEqual(response.status, 200)
        return response

    def assert_whole(self, download):
        answer = download.finish()
        self.assertIsNotNone(answer, "the message is truncated")
        self.assertTrue(pairs(answer.kvs) == DATA, f"a wrong answer with {len(answer.kvs)} keys")

    def assert_whole_json(self, response):
        self.assertTrue([(kv["key"], kv["value"]) for kv in json.load(response)["kvs"]] == [(b64(k), b64(v)) for k, v in DATA])


class Relayed(BrokenCase):
    def assert_status(self, proxy, method, code):
        self.assertGreater(metric(proxy, "grpc_server_handled_total", grpc_method=method, grpc_code=code), 0)

    def check_failover(self, kind):
        members = self.members(3, kind=kind)
        proxies = self.proxies(members)
        downloads = [Download(self, proxy, request=LIST + message(f7=stale)) for proxy in proxies for stale in (False, True)]
        responses = [self.rest_list(proxy.port) for proxy in proxies[1:]]  # the first does not use the relay for REST
        self.client(members[0].endpoint).delete("/", "0")
        for member in members:
            member.kill()
            for download in downloads:
                download.read(2 * MB)
            member.start()
        for download in downloads:
            self.assert_whole(download)
        for response in responses:
            self.assert_whole_json(response)
        for proxy in proxies:
            self.assert_status(proxy, "Range", "OK")

    def test_a_range_continues_at_its_revision_on_other_members(self):
        self.check_failover(cluster.OURS)

    def test_a_range_continues_on_etcd(self):
        self.check_failover(cluster.ETCD_34)

    def canceled_downloads(self):
        member, = self.members(1, "--response-stall-timeout=1s")
        downloads = [Download(self, proxy) for proxy in self.proxies([member])]
        wait_for(lambda: metric(member, "gatehouse_limits_reached_total", limit="response_time") >= len(downloads), "the member to cancel")
        return member, downloads

    def test_a_range_continues_after_the_member_has_canceled_it(self):
        for download in self.canceled_downloads()[1]:
            self.assert_whole(download)

    def test_a_compacted_range_stays_truncated(self):
        member, downloads = self.canceled_downloads()
        client = self.client(member.endpoint)
        client.compact(client.put("other", "v").revision)
        for download in downloads:
            self.assertIsNone(download.finish())

    def test_a_range_stays_truncated_if_no_member_is_left(self):
        members = self.members()
        calls = [(proxy, Download(self, proxy)) for proxy in self.proxies(members, "--outage-wait=2s")]
        responses = [self.rest_list(proxy.port) for proxy, _ in (calls[0], calls[-1])]
        members[0].kill()
        for _, download in calls:
            download.grant(100 * MB)
        for response in responses:
            self.assertRaises(BROKEN, response.read)
        for proxy, download in calls:
            self.assertIsNone(download.finish())
            self.assert_status(proxy, "Range", "Unavailable")

    def test_writes_stay_truncated(self):
        member, = self.members()
        proxies = self.proxies([member])
        calls = [(proxy, "Txn", Download(self, proxy, TXN, LIST_IN_TXN)) for proxy in proxies]
        calls += [(proxy, "DeleteRange", Download(self, proxy, DELETE, LIST + message(f3=True))) for proxy in proxies[-2:]]
        member.kill()
        member.start()
        for proxy, method, download in calls:
            self.assertIsNone(download.finish())
            self.assert_status(proxy, method, "Unavailable")

    def test_a_range_continues_with_the_credentials_of_its_client(self):
        users = self.users("--response-stall-timeout=1s")
        token = try_post(port_of(users.member), "/v3/auth/authenticate", {"name": "root", "password": "secret"})[1]["token"]
        client = self.client(users.member.endpoint, {"token": token})
        for key, value in DATA:
            client.put(key, value)
        proxies = [self.proxy([users.member.endpoint], "--mirror-by-use=false", flag)
                   for flag in ("--mirror=other", "--experimental-serializable-ordering")]
        responses = [self.rest_list(proxy.port, {"Authorization": token}) for proxy in proxies]
        wait_for(lambda: metric(users.member, "gatehouse_limits_reached_total", limit="response_time") >= 2, "the member to cancel")
        for response in responses:
            self.assert_whole_json(response)


class Http10(BrokenCase):
    """Without a length or chunks, only a reset shows that a body is incomplete."""

    def http10_list(self, port, tls=None):
        sock = support.connect(port)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        if tls:
            context = tls.client_context()
            context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
            sock = context.wrap_socket(sock, server_hostname="localhost", suppress_ragged_eofs=False)
        self.enterContext(sock).sendall(b"POST /v3/kv/range?key=/k/&prefix HTTP/1.0\r\n\r\n")
        response = http.client.HTTPResponse(sock)
        response.begin()
        return response

    def nginx(self, server):
        subprocess.run([cluster.ROOT / "examples/zero-downtime/unpack"], check=True)
        program = cluster.ROOT / "build/nginx/usr/sbin/nginx"
        home, port = self.scratch(), cluster.free_port()
        paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (home / "nginx.conf").write_text(f"""daemon off; master_process off; pid pid; events {{}}
            http {{ access_log off; {paths} proxy_max_temp_file_size 0; proxy_http_version 1.0;
                    server {{ listen 127.0.0.1:{port} sndbuf=64k; location / {{ proxy_pass http://{server.endpoint}; }} }} }}""")
        self.daemon(program, "-p", home, "-c", "nginx.conf", "-e", "stderr", name="nginx")
        wait_for(lambda: cluster.http_get(port, "/version"), "nginx")
        return port

    def check_endings(self, start_list, *flags):
        member, = self.members()
        for ending in ("kill", "stop", "stall"):
            with self.subTest(ending):
                proxy = self.proxy([member.endpoint], "--mirror-by-use=false", "--drain-timeout=100ms", "--response-stall-timeout=1s",
                                   f"--metrics-addr=http://127.0.0.1:{(port := cluster.free_port())}", *flags)
                self.assert_whole_json(start_list(proxy))
                response = start_list(proxy)
                if ending == "stall":
                    wait_for(lambda port=port: support.total(support.metrics(port), "gatehouse_limits_reached_total"), "the stall")
                else:
                    getattr(proxy, ending)()
                self.assertRaises((*BROKEN, ssl.SSLError), response.read)

    def test_direct(self):
        self.check_endings(lambda proxy: self.http10_list(proxy.port))

    def test_over_tls(self):
        tls = certificates.make(self.scratch())
        self.check_endings(lambda proxy: self.http10_list(proxy.port, tls), f"--cert-file={tls.cert}", f"--key-file={tls.key}")

    def test_behind_nginx(self):
        self.check_endings(lambda proxy: self.rest_list(self.nginx(proxy)))

    def test_a_killed_member(self):
        member, = self.members()
        response = self.http10_list(port_of(member))
        member.kill()
        self.assertRaises(ConnectionResetError, response.read)


class Stopping(BrokenCase):
    def test_long_responses_have_seven_seconds(self):
        member, = self.members()
        download, response = Download(self, member), self.rest_list(port_of(member))
        Download(self, member)  # never read
        member.process.terminate()
        self.assertRaises(subprocess.TimeoutExpired, member.process.wait, 3)
        self.assert_whole(download)
        self.assert_whole_json(response)
        member.process.wait(10)

    def test_a_response_in_the_socket_buffer_is_not_dropped(self):
        member, = self.members()
        self.client(member.endpoint).put("one", value := DATA[0][1][:400_000])
        download = Download(self, member, request=message(f1="one"))
        download.grant(MB)
        member.process.terminate()
        self.assertRaises(subprocess.TimeoutExpired, member.process.wait, 3)
        self.assertTrue(download.finish().kvs[0].value == value)

    def test_idle_clients_do_not_delay_the_member(self):
        member, = self.members(1, "--election-timeout=50000")  # it would wait 105 s for a call
        Download(self, member).finish()
        self.rest_list(port_of(member)).read()
        self.addCleanup(support.RestWatch(port_of(member), "k").close)
        member.process.terminate()
        member.process.wait(cluster.STOP_TIMEOUT_S)


if __name__ == "__main__":
    support.main()
