#!/usr/bin/env tests/python
"""Users by certificate through the proxy, which etcd's proxy cannot have: before members of ours and of etcd 3.7.

    certificate_users_test.py [--proxy PROGRAM] [TEST]
"""

import http.client
import json
import subprocess

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import certificates, cluster
from tests.lib.cluster import try_ctl, wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.lib.go_cases import needs_go

FLAGS = ("--bcrypt-cost=4", "--unsafe-no-fsync")
BROWSERS = ({"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}, {"User-Agent": "Mozilla/5.0 AppleWebKit/605"})


class CertificateUsers(Case):
    def setUp(self):
        super().setUp()
        self.directory = self.scratch()
        for command in (["genrsa", "-out", "private", "2048"], ["rsa", "-in", "private", "-pubout", "-out", "public"]):
            subprocess.run(["openssl", *command], check=True, capture_output=True, cwd=self.directory)
        self.server = certificates.make(self.directory / "server")
        self.clients = {name: certificates.make(self.directory / name, subject=f"/CN={name}", authority=self.server)
                        for name in ("app", "other", "stranger")}

    def lock(self, member):
        def post(path, **body):
            status, answer = try_post(int(member.rpartition(":")[2]), f"/v3/{path}", body)
            self.assertEqual(status, 200, answer)
        for key in ("a", "z"):
            post("kv/put", key=b64(key), value=b64(f"value of {key}"))
        for role in ("root", "reader"):
            post("auth/role/add", name=role)
        post("auth/role/grant", name="reader", perm={"permType": "READ", "key": b64("a"), "range_end": b64("c")})
        post("auth/user/add", name="root", password="secret")
        for name in ("app", "other"):
            post("auth/user/add", name=name, options={"no_password": True})
        post("auth/user/grant", user="root", role="root")
        post("auth/user/grant", user="app", role="reader")
        post("auth/enable")

    def through(self, proxy, client, *words):
        made = self.clients[client]
        return try_ctl(f"https://{proxy.endpoint}", "--cacert", made.ca, "--cert", made.cert, "--key", made.key, *words)

    def rest(self, proxy, client, headers=None):
        made = self.clients[client]
        connection = http.client.HTTPSConnection(proxy.endpoint, context=made.client_context(), timeout=20)
        if headers and "Upgrade" in headers:
            connection.request("GET", "/v3/watch", headers=headers)
        else:
            connection.request("POST", "/v3/kv/range", json.dumps({"key": b64("a")}), headers or {})
        status = connection.getresponse().status
        connection.close()
        return status

    def test_a_certificate_is_its_user(self):
        self.check_in_front_of(cluster.OURS)

    @needs_go
    def test_a_certificate_is_its_user_in_front_of_etcd(self):
        self.check_in_front_of(cluster.ETCD_37)

    def test_a_member_takes_no_certificate_from_another_origin(self):
        self.check_origins("*", 403)

    def test_a_member_takes_a_certificate_from_a_named_origin(self):
        self.check_origins("https://named.test:1", 200)

    def check_origins(self, cors, named):
        made = certificates.make(self.directory / "root", subject="/CN=root", authority=self.server)
        etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch(), [*FLAGS, "--enable-v2", f"--cors={cors}"],
                                                     kind=cluster.OURS, tls=self.server))
        url = etcd.members[0].client_url
        for line in ("user add root:secret", "auth enable"):
            self.assertEqual(try_ctl(url, "--cacert", made.ca, "--cert", made.cert, "--key", made.key, *line.split())[0], 0)

        def status(method, path, headers):
            connection = http.client.HTTPSConnection(url.removeprefix("https://"), context=made.client_context(), timeout=20)
            self.addCleanup(connection.close)
            connection.request(method, path, headers=headers)
            return connection.getresponse().status

        self.assertEqual(status("PUT", "/v2/keys/a?value=1", {}), 201)
        for browser in BROWSERS:
            for request in (("GET", "/v2/keys/a"), ("PUT", "/v2/keys/a?value=2"), ("GET", "/cluster/services")):
                self.assertEqual([status(*request, browser | {"Origin": f"https://{host}.test:1"}) for host in ("other", "named")], [403, named])

    def check_in_front_of(self, kind):
        for mirror in ((), ("--mirror=*", "--user=root:secret")):
            with self.subTest(mirror=mirror):
                signed = f"--auth-token=jwt,sign-method=RS256,pub-key={self.directory}/public,priv-key={self.directory}/private"
                with cluster.EtcdCluster(1, self.scratch(), [*FLAGS, signed], kind=kind) as etcd:
                    self.lock(etcd.endpoints[0])
                    proxy = self.proxy(etcd.endpoints, f"--cert-file={self.server.cert}", f"--key-file={self.server.key}",
                                       f"--trusted-ca-file={self.server.ca}", f"--user-token-key={self.directory}/private", "--cors=*", *mirror)
                    self.check(proxy, etcd.endpoints[0])
                    proxy.kill()

    def check(self, proxy, member):
        wait_for(lambda: self.through(proxy, "app", "get", "a")[:2] == (0, "a\nvalue of a\n"), "the user of the certificate to read")
        for client, words in (("app", ["put", "a", "1"]), ("app", ["get", "z"]), ("other", ["get", "a"]), ("stranger", ["get", "a"]),
                              ("app", ["user", "list"])):
            code, _, err = self.through(proxy, client, *words)
            self.assertIn("permission denied", err, (client, words))
            self.assertNotEqual(code, 0)
        self.assertEqual((self.rest(proxy, "app"), self.rest(proxy, "other")), (200, 403))
        foreign, own = {"Origin": "https://other.test"}, {"Origin": f"https://{proxy.endpoint}"}
        socket = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": b64("x" * 16)}
        for headers, status in ((own, 200), (foreign, 403), (foreign | {"Content-Type": "application/json"}, 200),
                                *((foreign | browser | {"Content-Type": kind}, 403) for browser in BROWSERS
                                  for kind in ("application/json", "application/grpc")),
                                (own | socket, 101), (foreign | socket, 403),
                                (foreign | socket | {"Sec-WebSocket-Protocol": "Bearer, token"}, 101)):
            self.assertEqual(self.rest(proxy, "app", headers), status, headers)
        code, _, err = self.through(proxy, "other", "--user", "root:secret", "get", "z")
        self.assertEqual(code, 0, f"a token wins: {err}")
        # Tokens are of one revision of users and roles: here is another one.
        code, _, err = try_ctl(member, "--user", "root:secret", "role", "add", "more")
        self.assertEqual(code, 0, err)
        wait_for(lambda: self.through(proxy, "app", "get", "a")[0] == 0, "the proxy to learn of the change")


if __name__ == "__main__":
    support.main()
