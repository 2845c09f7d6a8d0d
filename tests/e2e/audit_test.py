"""--audit-log on the member and the proxy."""

import contextlib
import http.client
import json
import os
import signal

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, RpcError, basic, fetch
from tests.e2e.usage_support import UsageCase, tool
from tests.lib import certificates, cluster, websocket
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

VALUE = "confidential"
DROPPED = "gatehouse_audit_dropped_lines_total"


def lines_of(path):
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def matching(path, key=None, **fields):
    return [line for line in lines_of(path) if all(line.get(name) == value for name, value in fields.items())
            and (key is None or any(each["key"].endswith(key) for each in line["keys"]))]


def logged(path, key=None, **fields):
    return wait_for(lambda: matching(path, key, **fields), f"a line with {key} {fields} in {path.name}", 15)[-1]


def login(server, user):
    answer = fetch(server.endpoint, "/v3/auth/authenticate", body={"name": user, "password": PASSWORD})
    return {"authorization": json.loads(answer[1])["token"]}


class Audit(UsageCase):
    def setUp(self):
        super().setUp()
        self.log = self.scratch() / "audit.log"

    def test_all_paths_share_one_recorded_login(self):
        admin = self.users()
        proxy = self.proxy(admin.etcd.endpoints, f"--audit-log={self.log}", "--enable-v2")
        # One connection stays on one event loop. The first two pages bypass the proxy's gRPC services.
        with contextlib.closing(http.client.HTTPConnection(proxy.endpoint, timeout=15)) as connection:
            for line in ("GET /debug/watchers", "GET /ui/members", "GET /cluster/services", "GET /usage/top", "GET /v2/keys",
                         "POST /v3/kv/put?key=/shared"):
                connection.request(*line.split(), headers=basic("root"))
                response = connection.getresponse()
                self.assertEqual(response.status, 200, response.read())
        logged(self.log, "/shared", user="root", result="OK")
        self.assertEqual(len(matching(self.log, method="Auth/Authenticate")), 1)

    def check_every_protocol(self, server):
        log, token = self.log, login(server, "app")
        app, guest = self.client(server.endpoint, token), self.client(server.endpoint, login(server, "guest"))
        app.range("/read")
        fetch(server.endpoint, "/v3/kv/txn", token, {"success": [{"request_range": {"key": b64("/read")}}]})
        revision = app.put("/grpc", VALUE).revision
        logged(log, "/grpc", method="KV/Put", user="app", result="OK", revision=revision)
        app.delete("/g", "/h")
        logged(log, keys=[{"key": "/g", "range_end": "/h"}], deleted=1)
        app.put(b'/odd\n"\xff', VALUE)
        logged(log, '/odd\\x0a"\\xff')
        fetch(server.endpoint, "/v3/kv/txn", token, {"compare": [{"key": b64("/if"), "target": "VALUE", "value": b64(VALUE)}],
                                                     "failure": [{"request_put": {"key": b64("/rest"), "value": b64(VALUE)}}]})
        logged(log, keys=[{"op": "compare", "key": "/if"}, {"op": "failure.put", "key": "/rest"}], user="app", succeeded=False)
        app.put("/large", VALUE * 50_000)
        fetch(server.endpoint, "/v3/kv/txn", token, {"success": [{"request_delete_range": {"key": b64("/large"), "prev_kv": True}}]})
        logged(log, "/large", succeeded=True, revision=revision + 5)
        fetch(server.endpoint, "/v3/kv/put", basic("app"), {"key": b64("/basic")})
        logged(log, "/basic", user="app", result="OK")
        with websocket.WebSocket(int(server.endpoint.split(":")[1]), "/v3/kv/put", [f"Authorization: {token['authorization']}"]) as socket:
            socket.send(json.dumps({"key": b64("/websocket"), "value": b64(VALUE)}).encode())
            socket.receive_text()
        logged(log, "/websocket", user="app", result="OK")
        fetch(server.endpoint, f"/v2/keys/legacy?value={VALUE}", basic("root"), method="PUT")
        logged(log, method="PUT /v2/keys/legacy", result="201", arguments={"name": "root"})
        self.assertTrue(any("legacy" in str(line["keys"]) for line in matching(log, method="KV/Txn", user="root", succeeded=True)))

        with self.assertRaises(RpcError):
            guest.range("/refused")
        logged(log, "/refused", user="guest", result="PermissionDenied")
        guest.watch().create("/watched")
        logged(log, "/watched", method="Watch/Watch", user="guest", result="PermissionDenied")
        fetch(server.endpoint, "/v3/auth/authenticate", body={"name": "former", "password": VALUE})
        logged(log, method="Auth/Authenticate", user="", arguments={"name": "former"}, result="InvalidArgument")
        fetch(server.endpoint, "/v3/kv/range", {"authorization": VALUE}, {"key": b64("/expired")})
        logged(log, "/expired", user="(unknown)", result="Unauthenticated")
        fetch(server.endpoint, "/debug/queues", {"X-Forwarded-For": "192.0.2.1"})
        logged(log, method="GET /debug/queues", result="403")
        fetch(server.endpoint, "/debug/queues", token)
        logged(log, method="GET /debug/queues", result="200", user="app")
        self.report(server, "user", "add", f"new:{VALUE}")
        logged(log, method="Auth/UserAdd", user="root", arguments={"name": "new"})
        tool(server.endpoint, "snapshot", "save", self.scratch() / "db", "--dial-timeout=15s")
        logged(log, method="Maintenance/Snapshot", user="root", result="OK")

        self.assertEqual(matching(log, "/read"), [])
        self.assertEqual(len(matching(log, "/grpc") + matching(log, "/rest")), 2)
        for line in matching(log, user="app"):
            self.assertRegex(line["time"] + " " + line["address"], r"^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{6}Z 127\.0\.0\.1:\d+$")
        for secret in (VALUE, b64(VALUE), PASSWORD, token["authorization"], basic("root")["Authorization"][6:]):
            self.assertNotIn(secret, log.read_text())
        self.assertEqual(log.stat().st_mode & 0o777, 0o600)

    def test_member(self):
        self.check_every_protocol(self.users(f"--audit-log={self.log}", "--enable-v2").member)

    def test_proxy(self):
        member_log = self.scratch() / "member.log"
        proxy = self.proxy(self.users(f"--audit-log={member_log}").etcd.endpoints, f"--audit-log={self.log}", "--enable-v2",
                           "--mirror-by-use=false")  # REST calls then bypass its gRPC server
        self.check_every_protocol(proxy)
        for key in ("/grpc", "/rest", "/websocket"):
            logged(member_log, key, user="app", forwarded_for=logged(self.log, key)["address"])
        self.assertEqual(matching(member_log, method="Maintenance/Status") + matching(member_log, "\\x00"), [], "health probes")
        fetch(proxy.endpoint, "/local/services/web", login(proxy, "guest"), method="DELETE")
        logged(self.log, method="DELETE /local/services/web", user="guest")

    def test_reads_from_a_mirror(self):
        users = self.users()
        users.put("/m/small", VALUE)
        revision = users.put("/m/large", VALUE * 80_000)
        proxy = self.proxy(users.etcd.endpoints, f"--audit-log={self.log}", "--audit-log-reads", "--mirror=/m/", f"--user=root:{PASSWORD}")
        app = self.client(proxy.endpoint, {**login(proxy, "app"), "x-gatehouse-max-staleness": "1m"})  # answers then name their source
        wait_for(lambda: app.range("/m/small", serializable=True).metadata.get("x-gatehouse-source") == "mirror", "the mirror")
        self.assertEqual(app.range("/m/", "/m0", serializable=True).metadata["x-gatehouse-source"], "mirror")
        logged(self.log, "/m/", method="KV/Range", user="app", result="OK", revision=revision)
        app.watch().create("/m/watched")
        logged(self.log, "/m/watched", user="app", result="OK")
        self.assertNotIn(VALUE, self.log.read_text())
        row = self.report(proxy, "top", "--sort=bytes")["proxy"]["users"][0]
        self.assertEqual((row["name"], row["sent_bytes"] // 900_000), ("app", 1))

    def test_a_proxy_reads_the_user_of_a_jwt_issued_elsewhere(self):
        key = self.scratch() / "jwt.key"
        key.write_text("k" * 32)
        users = self.users(f"--auth-token=jwt,priv-key={key},sign-method=HS256")
        proxy = self.proxy(users.etcd.endpoints, f"--audit-log={self.log}")
        token = users.login("app")["authorization"]
        for sent, user, result in ((token, "app", "OK"), (token[:-4], "(unknown)", "Unauthenticated")):
            fetch(proxy.endpoint, "/v3/kv/put", {"authorization": sent}, {"key": b64("/jwt")})
            logged(self.log, "/jwt", user=user, result=result)

    def test_rate_limit_refusals(self):
        proxy = self.proxy(self.users(enabled=False).etcd.endpoints, f"--audit-log={self.log}", "--max-requests-per-second-per-client=1")
        client = self.client(proxy.endpoint)
        for _ in range(20):
            support.get(proxy.port, "a")
            with contextlib.suppress(RpcError):
                client.range("a")
        logged(self.log, method="POST /v3/kv/range", result="429")
        logged(self.log, method="POST /etcdserverpb.KV/Range", result="ResourceExhausted")

    def test_a_certificate_names_the_user(self):
        tls = certificates.make(self.scratch())
        app = certificates.make(self.scratch(), authority=tls, subject="/CN=app")
        users = self.users(f"--audit-log={self.log}", tls=tls, enabled=False)
        for key in ("/off", "/on"):
            tool(users.member.client_url, "put", key, VALUE, f"--cacert={app.ca}", f"--cert={app.cert}", f"--key={app.key}", user=None)
            logged(self.log, key, user="app", certificate="app", result="OK")
            users.switch(not users.enabled)

    def test_rotation_and_restart_lose_nothing(self):
        users = self.users(f"--audit-log={self.log}", enabled=False)
        rotated = self.log.with_suffix(".1")
        for i in range(60):
            users.put(f"/{i}", VALUE)
            if i == 20:
                self.log.rename(rotated)
                users.member.process.send_signal(signal.SIGHUP)
            if i == 40:
                users.restart()
        users.member.stop()
        puts = matching(rotated, method="KV/Put") + matching(self.log, method="KV/Put")
        self.assertEqual([line["keys"][0]["key"] for line in puts], [f"/{i}" for i in range(60)])
        logged(self.log, "/21")

    def test_a_full_disk_drops_and_counts(self):
        users = self.users(f"--audit-log={self.log}", enabled=False)
        users.put("/before", VALUE)
        logged(self.log, "/before")
        self.log.unlink()
        self.log.symlink_to("/dev/full")
        for _ in range(5):
            users.put("/lost", VALUE)
        wait_for(lambda: support.metrics(users.member.health_port, "/metrics")[DROPPED] == 5, "five dropped lines")
        self.assert_logs(users.member, "No space left on device")
        self.log.unlink()
        users.put("/after", VALUE)
        logged(self.log, dropped=5)

    def test_a_blocked_output_delays_neither_requests_nor_shutdown(self):
        os.mkfifo(self.log)
        self.addCleanup(os.close, os.open(self.log, os.O_RDONLY | os.O_NONBLOCK))
        users = self.users(f"--audit-log={self.log}", enabled=False)
        for _ in range(40):
            users.as_root("kv/txn", success=[{"request_delete_range": {"key": b64("\1" * 1000)}}] * 100)
        self.assertGreater(support.metrics(users.member.health_port, "/metrics")[DROPPED], 0)
        self.assertNotEqual(users.member.stop(), -signal.SIGKILL)

    def test_an_unusable_path_prevents_the_start(self):
        with self.assertRaisesRegex(cluster.StartError, "--audit-log.*missing"):
            self.users(f"--audit-log={self.log}/missing/log")


if __name__ == "__main__":
    support.main()
