#!/usr/bin/env tests/python
"""When a proxy cannot use its members, the tool, /readyz?verbose, the log, /debug/upstreams and doctor each name the cause."""

import concurrent.futures
import json
import re
from typing import Any

from tests.e2e import support
from tests.lib import certificates, cluster, dns_message, etcd_rest
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import grpc
from tests.lib.go_cases import needs_go


def tool(server: object, *words: str) -> cluster.Completed:
    return cluster.try_ctl(server, *words, program=cluster.GATEHOUSECTL)


def readiness(proxy: cluster.Proxy) -> tuple[int, str]:
    status, body = cluster.http_get(proxy.port, "/readyz?verbose")
    return status, body.decode()


def upstreams(proxy: cluster.Proxy) -> list[dict[str, Any]]:
    return json.loads(cluster.http_get(proxy.port, "/debug/upstreams")[1])["items"]


def problems(server: object, *flags: str) -> list[dict[str, str]]:
    return [each for each in json.loads(tool(server, "doctor", "-w", "json", *flags).stdout) if each["verdict"] == "problem"]


class Causes(support.Case):
    kind = cluster.OURS

    def members(self, size: int = 1, tls: certificates.Certificates | None = None) -> cluster.EtcdCluster:
        return self.enterContext(cluster.EtcdCluster(size, kind=self.kind, tls=tls, flags=["--bcrypt-cost=4"]))

    def check_cause(self, proxy: cluster.Proxy, cause: str) -> None:
        wait_for(lambda: re.search(rf"(?m)^\[!\]member {proxy.upstream[0]}: .*{cause}", readiness(proxy)[1]), f"{cause} in /readyz")
        self.assertEqual(readiness(proxy)[0], 503)
        wait_for(lambda: re.search(f'"level":"warn".*{cause}', proxy.log()), f"{cause} in the log")
        wait_for(lambda: all(re.search(cause, each.get("problem", "")) for each in upstreams(proxy)), f"{cause} on every loop")
        self.assertEqual({each["healthy"] for each in upstreams(proxy)}, {False})
        for words in (("get", "k"), ("put", "k", "v"), ("--user=root:pw", "member", "list")):
            self.assertRegex(tool(proxy, "--command-timeout=2s", *words).stderr, f"Error: context deadline exceeded: .*{cause}")
        # The test's certificates expire in two days, which is a problem of its own.
        (found,) = (each for each in problems(proxy, "--command-timeout=1s") if each["about"] != "certificates")
        self.assertRegex(found["text"], f"cannot use member {proxy.upstream[0]}: .*{cause}")

    def test_a_wrong_port_scheme_or_certificate(self) -> None:
        tls, other = (certificates.make(self.scratch()) for _ in range(2))
        secure, plain = self.members(tls=tls)[0], self.members()[0]
        trust, identity = f"--cacert={tls.ca}", [f"--cert={tls.cert}", f"--key={tls.key}"]
        mistakes = [
            (f"127.0.0.1:{cluster.free_port()}", [], "connection refused"),
            (f"127.0.0.1:{plain.health_port}", [], "--endpoints has the client port"),
            (f"http://{secure.endpoint}", [], "https:// if that uses TLS"),
            (f"https://{plain.endpoint}", [trust, *identity], "http:// unless that uses TLS|the scheme in --endpoints"),
            (secure.client_url, [f"--cacert={other.ca}", *identity], "unknown authority.*--cacert"),
            (secure.client_url, [trust], "--cert and --key"),
            (secure.client_url, [trust, f"--cert={other.cert}", f"--key={other.key}"], "--cert and --key")]
        proxies = [self.proxy([endpoint], *flags) for endpoint, flags, _ in mistakes]
        with concurrent.futures.ThreadPoolExecutor(len(proxies)) as pool:
            list(pool.map(self.check_cause, proxies, [f"({cause})" for _, _, cause in mistakes]))

        impatient = self.proxy([f"http://{secure.endpoint}"], "--outage-wait=0")
        self.assert_logs(impatient, "cannot connect to a member")
        self.assertRegex(tool(impatient, "put", "k", "v").stderr, "code = Unavailable .*https:// if that uses TLS")

    def test_a_wrong_user(self) -> None:
        member = self.members()[0]
        for words in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            cluster.ctl(member, *words)
        proxy = self.proxy([member.endpoint], "--user=app:secret")
        self.assertIn("authentication failed", self.assert_logs(proxy, "the members do not let the proxy sign in"))
        status, body = readiness(proxy)
        self.assertEqual(status, 200, "clients have their own users")
        self.assertRegex(body, r"^\[!\].*--user: etcdserver: authentication failed")
        (found,) = problems(proxy, "--user=root:pw")
        self.assertRegex(found["text"], "--user: etcdserver: authentication failed")
        cluster.ctl(member, "--user=root:pw", "user", "add", "app:secret")
        wait_for(lambda: readiness(proxy) == (200, "[+]linearizable_read ok\nok\n"), "the proxy to sign in")

    def test_a_mirror_that_the_user_may_not_read(self) -> None:
        member = self.members()[0]
        for line in ("user add root:pw", "user grant-role root root", "user add app:pw", "role add app", "user grant-role app app",
                     "role grant-permission app read --prefix /app/", "auth enable"):
            cluster.ctl(member, *line.split())
        for flags, cause in ((["--mirror=/secret"], "the proxy needs a --user who may read it"),
                             (["--mirror=/app/,/secret", "--user=app:pw"], "the proxy's --user may not read it")):
            proxy = self.proxy([member.endpoint], *flags)
            expected = (200, f"[!]mirror /secret: {cause}\n[+]linearizable_read ok\nok\n")
            wait_for(lambda proxy=proxy, expected=expected: readiness(proxy) == expected, f"{cause} in /readyz")
            self.assertIn(b'prefix="/secret"', cluster.http_get(proxy.port, "/proxy/metrics")[1], "the prefix is public already")
            done = tool(proxy, "doctor", "-w", "json", "--user=root:pw")
            self.assertEqual(done.returncode, 0, done)
            self.assertEqual([(each["verdict"], each["text"]) for each in json.loads(done.stdout) if each["about"] == "proxy"],
                             [("note", f"{proxy.endpoint} does not serve mirror /secret: {cause}")])
        refused = self.proxy([member.endpoint], "--mirror=/app/", "--user=app:wrong")
        wait_for(lambda: "[!]mirror /app/: the proxy's --user cannot sign in\n" in readiness(refused)[1], "the refused login in /readyz")
        cluster.ctl(member, "--user=root:pw", "role", "grant-permission", "app", "read", "--prefix", "/secret")
        wait_for(lambda: readiness(proxy) == (200, "[+]linearizable_read ok\nok\n"), "the mirror to load")

    def check_a_proxy_with_one_of_three_members(self, kind: str) -> None:
        members = self.enterContext(cluster.EtcdCluster(3, kind=kind))
        proxy = self.proxy(members.endpoints[:1], f"--advertise-client-url=http://127.0.0.1:{cluster.free_port()}")
        wait_for(lambda: readiness(proxy)[0] == 200, "the proxy to connect")
        done = tool(proxy, "doctor")
        # A Gatehouse member reports the state of its peers. With etcd they stay unchecked, and may be down.
        self.assertEqual(done.returncode, int(kind != cluster.OURS), done)
        self.assertIn("the proxy's --endpoints list only 1 of 3 members. Add the others", " ".join(done.stdout.split()))
        self.assertNotRegex(done.stdout, "too few members answer|from a host that reaches")

    def test_a_proxy_with_one_of_three_members(self) -> None:
        self.check_a_proxy_with_one_of_three_members(self.kind)

    @needs_go
    def test_a_proxy_with_one_of_three_etcd_members(self) -> None:
        self.check_a_proxy_with_one_of_three_members(cluster.ETCD_37)

    def test_dns_with_authentication(self) -> None:
        member = self.members()[0]
        for words in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("user", "add", "app:pw"), ("auth", "enable")):
            cluster.ctl(member, *words)

        def start(*flags: str) -> tuple[cluster.Proxy, int]:
            port = cluster.free_port()
            return self.proxy([member.endpoint], f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local", *flags), port

        reader = "a --user, with the right password, who may read the prefix /skydns/"
        for flags, needed in ((["--user=root:pw"], "--dns-public"), ([], f"--dns-public and {reader}"),
                              (["--user=app:pw", "--dns-public"], reader)):
            proxy, port = start(*flags)
            cause = f"authentication requires {needed}"
            expected = (200, f"[!]DNS queries fail: {cause}\n[+]linearizable_read ok\nok\n")
            wait_for(lambda proxy=proxy, expected=expected: readiness(proxy) == expected, f"{cause} in /readyz")
            dns_message.ask(port, dns_message.question("a.cluster.local"))
            self.assertIn(cause, self.assert_logs(proxy, "cannot answer DNS queries"))
            self.assertEqual([each["text"] for each in problems(proxy, "--user=root:pw")], [f"{proxy.endpoint}: DNS queries fail: {cause}"])

        proxy, _ = start("--user=root:pw", "--dns-public")
        self.assert_logs(proxy, "mirror is loaded")
        self.assertEqual(problems(proxy, "--user=root:pw"), [])

    def test_doctor_lacks_the_tls_flags_of_the_members(self) -> None:
        tls = certificates.make(self.scratch())
        files = [f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}"]
        proxy = self.proxy([self.members(tls=tls)[0].client_url], *files)
        wait_for(lambda: readiness(proxy)[0] == 200, "the proxy to connect")
        advice = tool(proxy, "doctor").stdout
        self.assertIn("--cacert, --cert and --key", advice)
        self.assertNotIn("from a host that reaches", advice)
        followed = tool(f"http://{proxy.endpoint}", "doctor", *files).stdout
        self.assertIn("under 1 s on every member reached", followed)
        self.assertNotIn("TLS with the members fails", followed)

    def test_members_that_are_down(self) -> None:
        members = self.members(3)
        # This proxy hides the members' URLs.
        proxy = self.proxy(members.endpoints, f"--advertise-client-url=http://127.0.0.1:{cluster.free_port()}")
        wait_for(lambda: readiness(proxy) == (200, "[+]linearizable_read ok\nok\n"), "nothing to be reported")
        self.assertEqual(problems(proxy), [])

        for member in members[1:]:
            member.kill()
        silent = [each["text"] for each in problems(proxy, "--command-timeout=2s") if each["about"] == "members"
                  and "does not answer" in each["text"]]
        self.assertEqual(silent, [f"{each.name} does not answer: context deadline exceeded: dial {each.endpoint}: connection refused"
                                  for each in members[1:]])
        wait_for(lambda: b"no leader" in cluster.http_get(proxy.port, "/health")[1], "the lost leader in /health")
        for path in ("/health", "/readyz"):
            status, body = cluster.http_get(proxy.port, path)
            self.assertEqual(status, 503)
            self.assertRegex(body.decode(), f"GET ERROR:[^;]+; member {members[0].endpoint}: [^;]*no leader" +
                             "".join(f"; member {each.endpoint}: [^;]*connection refused" for each in members[1:]))

        members[0].kill()
        wait_for(lambda: all("refused" in each.get("problem", "") for each in upstreams(proxy)), "every loop to notice")
        self.assertEqual({each["healthy"] for each in upstreams(proxy)}, {False})
        found = problems(proxy, "--command-timeout=1s")
        self.assertEqual([each["text"] for each in found],
                         [f"{proxy.endpoint} cannot use member {each}: dial {each}: connection refused" for each in members.endpoints])
        found += problems(members, "--command-timeout=1s")
        self.assertEqual([each["advice"].startswith("nothing listens there") for each in found], [True] * 6)

    def test_a_proxy_without_clients_logs_a_member_that_crashes_or_is_already_down(self) -> None:
        member = self.members().members[0]
        connected = self.proxy([member.endpoint])
        self.assertEqual(support.get(connected.port, "a")[0], 200)
        self.assertNotIn("to a member", connected.log())
        member.kill()
        for proxy in (connected, self.serving(support.PROXY, f"--endpoints={member.endpoint}", "--listen-addr=127.0.0.1:0")):
            self.assertRegex(self.assert_logs(proxy, "cannot connect to a member"), rf'{member.endpoint}.*"error":"[^"]')


class WithoutMembers(support.Case):
    def test_another_grpc_server_is_not_healthy(self) -> None:
        other, address = grpc.server(concurrent.futures.ThreadPoolExecutor(1)), f"127.0.0.1:{cluster.free_port()}"
        other.add_insecure_port(address)
        other.start()
        self.addCleanup(other.stop, None)
        proxy = self.proxy([address])
        self.assert_logs(proxy, "does not have etcd's API")
        wait_for(lambda: f"[!]member {address}: the server does not have etcd's API" in readiness(proxy)[1], "the cause in /readyz")
        self.assertEqual({each["healthy"] for each in upstreams(proxy)}, {False})
        self.assertEqual(support.total(support.metrics(proxy.port), "gatehouse_proxy_upstream_healthy"), 0)

    def test_the_root_path_leads_to_the_page(self) -> None:
        proxy = self.proxy([f"127.0.0.1:{cluster.free_port()}"])
        _, status, body, _ = support.curl("--location", proxy.url)
        self.assertEqual((status, body), ("1.1 200", cluster.http_get(proxy.port, "/ui")[1].decode()))
        self.assertEqual(etcd_rest.request(proxy.port, "POST", "/").status, 404)


if __name__ == "__main__":
    support.main()
