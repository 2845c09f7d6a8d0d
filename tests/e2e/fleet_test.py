#!/usr/bin/env tests/python
"""Application hosts: groups, clones, the services socket and outages.    fleet_test.py [--proxy PROGRAM] [TEST]"""

import json
import os
import socket
import time

from tests.e2e import support
from tests.e2e.host_agent import FAST, HOST, HostCase, unchecked
from tests.lib import certificates, cluster, dns_message
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import b64, request, try_post

WEB = [{"name": "web", "port": 80, "check": "none"}]


class FleetCase(HostCase):
    def hosts(self):
        page = json.loads(self.admin("service hosts -w json"))
        return {each["address"]: each["state"] for each in page["hosts"]}

    def records(self):
        """The addresses in DNS, by instance name."""
        lines = self.admin("get --prefix /skydns/").splitlines()
        return {key.rpartition("/")[2]: json.loads(value)["host"] for key, value in zip(lines[::2], lines[1::2], strict=True)}


class Names(FleetCase):
    def test_clones_all_serve(self):
        addresses = [f"127.0.0.{n}" for n in (1, 2, 3)]
        clones = [self.agent(WEB, f"--services-address={each}") for each in addresses]
        wait_for(lambda: sorted(self.records().values()) == addresses, "three records")
        for clone, address in zip(clones, addresses, strict=True):
            self.assertEqual(self.service(clone, "drain", "web")[0], 0)
            self.assertEqual(set(self.records().values()), set(addresses) - {address})
            self.assertEqual(self.service(clone, "resume", "web", "--wait")[0], 0)
        self.assertEqual(self.hosts(), dict.fromkeys(addresses, "healthy"))

    def test_resume_verifies_the_record_of_a_service_that_was_not_drained(self):
        proxy = self.agent(WEB, "--services-ttl=10m")
        records = wait_for(self.records, "the record")
        self.admin("del --prefix /skydns/")
        self.assertEqual((self.service(proxy, "resume", "web", "--wait")[0], self.records()), (0, records))

    def test_a_clone_stays_lost_when_another_takes_its_name(self):
        self.admin('put /skydns/local/cluster/web/debian {"host":"127.0.0.2","port":80}')
        record = {"host_name": "debian", "retention": 3600, "group": "g", "instances": {"local/cluster/web/debian": {"address": "127.0.0.3:80"}}}
        self.admin(f"put /skydns-hosts/known/g:debian@1 {json.dumps(record, separators=(',', ':'))}")
        self.host([], "--services-group=g", "--services-track-lost-hosts")
        wait_for(lambda: "127.0.0.3:80" in self.admin("get --prefix /skydns-hosts/lost/"), "the loss to be recorded")

    def test_a_host_with_a_new_address_keeps_its_name(self):
        before = self.host(WEB, "--services-address=127.0.0.1", "--services-linger=60s")
        (name,) = wait_for(self.records, "the record")
        before.stop()
        stopped = self.host(WEB, "--services-address=127.0.0.2", "--services-linger=60s")
        wait_for(lambda: self.records() == {name: "127.0.0.2"}, "the lingering record to be replaced")
        stopped.kill()
        self.host(WEB, "--services-address=127.0.0.3", "--services-linger=5s")
        wait_for(lambda: self.records() == {name: "127.0.0.3"}, "the name to be free after a crash")

    def test_a_drain_removes_the_previous_process_records(self):
        flags = (f"--data-dir={self.scratch()}", "--services-linger=10m", "--services-address=127.0.0.1")
        before = self.agent(unchecked("web", instance="old"), *flags)
        self.settle(old_web="healthy")
        before.stop()
        self.assertEqual(self.service(self.agent(unchecked("web", instance="new"), *flags), "drain", "web")[0], 0)
        self.assertEqual(self.records(), {})

    def test_a_template_has_the_host(self):
        if os.geteuid() != 0:
            self.skipTest("templates need root")
        source = self.scratch() / "source"
        source.write_text("{{host.name}} {{host.address}}")
        file = source.with_name("file")
        config = self.config(templates=[{"source": str(source), "destination": str(file), "keys": "/k/"}])
        _, out, err = cluster.command(support.PROXY, config, f"--endpoints={self.member}", "--dry-run-template=all")
        self.assertEqual(out, f"{HOST} 127.0.0.1", err)
        self.proxy([self.member], config)
        wait_for(lambda: file.exists() and file.read_text() == f"{HOST} 127.0.0.1", "the file")


class Fleet(FleetCase):
    def test_hosts_are_listed_discovered_and_forgotten(self):
        port = cluster.free_port()
        one, *others = (self.host(services, "--services-group=g", "--services-track-lost-hosts", f"--services-address=127.0.0.{n}",
                                  f"--metrics-addr=http://127.0.0.{n}:{port}")
                        for n, services in enumerate(([], [], unchecked("web", instance="a"), unchecked("web", instance="b"), []), 1))
        wait_for(lambda: list(self.hosts().values()) == ["healthy"] * 5, "five hosts")
        self.assertRegex(self.service(one, "hosts")[1], rf"{HOST}, 127.0.0.3, g, \d+\.\d+\.\d+, healthy, web.cluster.local\n")
        self.assertEqual(self.service(others[2], "drain", "web")[0], 0)
        self.assertEqual(request(others[3], "PUT", "/local/host/drain").status, 200)
        wait_for(lambda: self.admin("get --prefix /skydns-hosts/").count('"drained"') == 2, "the drains to be recorded")
        for each in others:
            each.kill()
        wait_for(lambda: self.admin("get --prefix /skydns-hosts/known/").count("host_name") == 1, "the losses to be recorded", 60)
        self.assertEqual(self.hosts(), {"127.0.0.1": "healthy", "127.0.0.2": "lost", "127.0.0.3": "lost"})
        for server in (one.port, self.member_port):
            (target,) = self.fetch(server, "/cluster/hosts")[1]
            self.assertEqual((target["targets"], target["labels"]["group"]), ([f"127.0.0.1:{port}"], "g"))
        code, out, err = self.service(one, "forget", "127.0.0.2", "nobody", "127.0.0.3")
        self.assertEqual((code, out.count("Forgot"), self.hosts()), (1, 2, {"127.0.0.1": "healthy"}))
        self.assertIn('"nobody"', err)

    def test_the_retention_ends_although_its_lease_does_not(self):
        lease = self.admin("lease grant 3600").split()[1]
        record = {"host_name": "gone", "retention": 1, "lost_at": "2026-01-01T00:00:00Z", "instances": {"local/cluster/web/gone": {}}}
        self.admin(f"put --lease={lease} /skydns-hosts/lost/gone@1 {json.dumps(record, separators=(',', ':'))}")
        self.assertEqual(list(self.listed()), ["gone_web"])
        self.host([], f"--services-dir={self.scratch()}")
        wait_for(lambda: self.listed() == {} and self.leases() == 0, "the record and its lease to go")

    def test_a_lost_host_without_services_has_a_series(self):
        record = {"host_name": "gone", "retention": 3600, "group": "g", "instances": {}}
        self.admin(f"put /skydns-hosts/known/g:gone@1 {json.dumps(record, separators=(',', ':'))}")
        proxy = self.host([], "--services-group=g", "--services-track-lost-hosts")
        wait_for(lambda: b'gatehouse_proxy_host_lost_instances{lost_host="gone"} 0' in request(proxy, "GET", "/proxy/metrics").data, "the series")

    def test_targets_and_counts_for_prometheus(self):
        record = {"host_name": "gone", "retention": 3600, "instances": {"local/cluster/db/gone": {"address": "127.0.0.1:80"}}}
        self.admin(f"put /skydns-hosts/known/gone@1 {json.dumps(record, separators=(',', ':'))}")
        self.host(unchecked("web", "admin.web", instance="a"))
        failing = self.host([{"name": "web", "instance": "b", "port": cluster.free_port(), "check": FAST}])
        wait_for(lambda: support.total(support.metrics(failing.port), "gatehouse_proxy_service_cluster_instances", service="web") == 1, "the count")
        for path in ("/services?servce=web", "/cluster/hosts?servce=web"):
            response = request(failing, "GET", path)
            self.assertEqual((response.status, b"servce" in response.data), (400, True))
        response = request(failing, "GET", "/services?state=all")
        self.assertEqual([each["labels"]["__meta_gatehouse_state"] for each in json.loads(response.data)], ["healthy", "healthy", "failing"])

    def proxy_with_tls(self, *flags):
        tls, member = certificates.make(self.scratch()), self.etcd[0]
        member.stop()
        member.argv += [f"--listen-client-urls=http://{self.member},https://{self.member}", f"--cert-file={tls.cert}", f"--key-file={tls.key}"]
        member.start()
        return self.proxy([f"https://{self.member}"], f"--cacert={tls.ca}", *flags)

    def test_doctor_reports_the_certificate_of_a_group(self):
        self.proxy_with_tls("--services-group=web")
        wait_for(self.hosts, "the host")
        self.assertIn(f"the certificate of group web on {HOST} (127.0.0.1) expires in", cluster.try_ctl(self.member, "doctor", program=GATEHOUSECTL)[1])

    def test_the_certificate_of_another_proxy_fails_doctor(self):
        proxy = self.proxy_with_tls(f"--data-dir={self.scratch()}")
        self.service(proxy, "add", "web", "--check=none")
        wait_for(self.hosts, "the host")
        self.assertRegex(cluster.try_ctl(self.member, "doctor", program=GATEHOUSECTL)[1], "problem +certificates +the certificate of the proxy on")

    def test_a_failing_service_is_removed_unless_it_is_drained(self):
        proxy = self.host([], "--services-address=127.0.0.1")
        with socket.create_server(("127.0.0.1", 0)) as server:
            for name, *flags in (("dead", "--remove-after=1s"), ("drained", "--remove-after=1s"), ("kept",)):
                self.service(proxy, "add", name, f"--port={server.getsockname()[1]}", "--interval=200ms", "--fall=1", *flags)
            self.service(proxy, "drain", "drained")
            self.expect(dead="healthy", drained="drained", kept="healthy")
        self.expect(drained="drained", kept="failing")
        time.sleep(1.5)
        self.assertEqual(len(list(proxy.directory.glob("gatehouse-proxy/*/services/*.yaml"))), 2)


class Quiet(FleetCase):
    def test_dns_neither_polls_nor_goes_stale(self):
        self.enable_auth()
        port = cluster.free_port()
        proxy = self.agent(WEB, "--user=host:pw", f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local", "--dns-public",
                           "--services-ttl=10m")

        def addresses():
            return dns_message.ask(port, dns_message.question("web.cluster.local"))[7]

        def calls(method):
            return support.total(support.metrics(self.member_port, "/metrics"), "grpc_server_started_total", grpc_method=method)

        def four_seconds_pass_without_a_poll(expected=1):
            before = calls("Range"), calls("LeaseTimeToLive")
            for _ in range(8):
                time.sleep(0.5)
                self.assertEqual(addresses(), expected)
            return (calls("Range"), calls("LeaseTimeToLive")) == before

        wait_for(addresses, "the record")
        wait_for(four_seconds_pass_without_a_poll, "a quiet period")
        self.admin('put /skydns/local/cluster/web/other {"host":"10.1.2.3"}')
        wait_for(lambda: addresses() == 2, "the cached answer to be replaced")
        code, out, err = self.service(proxy, "list", "--cluster")
        self.assertEqual((code, "10.1.2.3" in out), (0, True), err)
        self.assertNotIn("lost contact", err)
        self.assertFalse(four_seconds_pass_without_a_poll(2), "a client has read the mirror")


class Access(FleetCase):
    def test_the_socket_acts_within_the_role_of_the_proxy(self):
        self.enable_auth()
        for prefix in ("/skydns/local/cluster/web/", "/skydns-status/", "/skydns-hosts/"):
            self.admin(f"role grant-permission reader readwrite --prefix {prefix}")
        path = self.scratch() / "s"
        proxy = self.agent(unchecked("db", "web", instance="a"), "--user=reader:pw", f"--services-socket={path}")

        def local(*words):
            return cluster.command(GATEHOUSECTL, "service", *words, f"--proxy=unix://{path}")
        self.settle(a_db="unregistered", a_web="healthy")
        self.assertEqual(path.stat().st_mode & 0o777, 0o660)
        self.assertIn("may not write /skydns/local/cluster/db/a", local("list")[2])
        self.assertIn("may not write", local("add", "other", "--check=none")[2])
        self.assertIn("web.cluster.local", local("hosts")[1])
        self.assertIn("user name is empty", cluster.try_ctl(f"unix://{path}", "get", "/skydns/x", program=GATEHOUSECTL)[2])
        self.assertEqual(request(proxy, "PUT", "/local/host/drain").status, 400)

        self.assertEqual(local("drain", "--host", "--until-restart")[0], 0)
        self.assertEqual(self.records(), {})
        proxy.stop()
        proxy.start()
        self.expect(web="healthy")

        self.etcd[0].stop()
        self.assertGreaterEqual(request(proxy, "PUT", "/local/host/drain").status, 500)
        self.assertIn("keeps trying", local("drain", "web", "--command-timeout=1s")[2])
        self.etcd[0].start()
        self.expect(web="drained")

    def test_a_proxy_that_may_not_register_says_so(self):
        self.enable_auth()
        problem = "service not registered: a.db: "
        for flags in ([], ["--user=reader:pw"], ["--user=host:wrong"]):
            proxy = self.agent(unchecked("db", instance="a"), *flags)
            code, out, err = self.service(proxy, "add", "web", "--instance=a", "--check=ttl:1h")
            self.assertEqual((code, out), (1, ""), flags)
            self.assertRegex(err, "the proxy may not write /skydns/local/cluster/web/a .* --user")
            self.assertNotIn("web", self.service(proxy, "list")[1])
            wait_for(lambda proxy=proxy: problem in request(proxy, "GET", "/readyz?verbose").data.decode(), "the problem")
            code, out, _ = cluster.try_ctl(proxy.endpoint, "doctor", *self.login, program=GATEHOUSECTL)
            self.assertEqual((code, problem in out), (1, True), out)
            proxy.stop()

    def test_a_service_is_added_once_the_proxy_may_write_its_key_in_the_namespace(self):
        self.enable_auth()
        proxy = self.agent(unchecked("db", instance="a"), "--user=host:pw", "--namespace=/n", "--services-ttl=3s")
        self.assertIn("may not write /n/skydns/", self.service(proxy, "add", "web", "--check=none")[2])
        wait_for(lambda: b"[!]service" in request(proxy, "GET", "/readyz?verbose").data, "the problem")
        self.admin("role grant-permission host readwrite --prefix /n/")
        self.assertEqual(self.service(proxy, "add", "web", "--check=none")[0], 0)
        wait_for(lambda: b"[!]" not in request(proxy, "GET", "/readyz?verbose").data, "the end of the problem")

    def test_a_withdrawn_service_does_not_hold_up_a_drain(self):
        self.enable_auth()
        api = "/skydns/local/cluster/api/"
        for prefix in (api, "/skydns/local/cluster/web/", "/skydns-status/", "/skydns-hosts/"):
            self.admin(f"role grant-permission reader readwrite --prefix {prefix}")
        path = self.scratch() / "s"
        self.agent(unchecked("api", "web", instance="a"), "--user=reader:pw", f"--services-socket={path}")

        def local(*words):
            return cluster.command(GATEHOUSECTL, "service", *words, f"--proxy=unix://{path}", "--command-timeout=30s")[0]
        self.settle(a_api="healthy", a_web="healthy")
        self.admin(f"role revoke-permission reader --prefix {api}")
        self.admin(f"del --prefix {api}")
        self.assertEqual((local("drain", "--host"), self.records()), (0, {}))
        self.assertEqual([local("drain", "api"), local("resume", "--host", "--wait")], [0, 0])
        self.assertIn("/web/a", self.admin("get --prefix /skydns/"))

    def test_without_users_changes_are_remembered_in_an_outage(self):
        proxy = self.agent(WEB)
        self.expect(web="healthy")
        self.etcd[0].stop()
        self.assertEqual(self.service(proxy, "drain", "web", "--command-timeout=1s")[0], 1)
        self.assertEqual(self.service(proxy, "add", "db", "--check=none")[0], 0)
        self.etcd[0].start()
        self.expect(web="drained", db="healthy")

    def test_public_records_on_disk_serve_only_dns(self):
        key, port = "/skydns/local/cluster/db/a", cluster.free_port()
        self.admin(f'put {key} {{"host":"10.1.2.3"}}')
        self.enable_auth()
        proxy = self.agent([], "--user=host:pw", f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local",
                           f"--mirror-dir={self.scratch()}", "--dns-public")

        def resolves():
            return bytes([10, 1, 2, 3]) in dns_message.ask(port, dns_message.question("db.cluster.local"))
        wait_for(resolves, "the record")
        proxy.stop()
        self.etcd[0].stop()
        proxy.start()
        wait_for(resolves, "the record from disk")
        self.assertEqual(try_post(proxy, "/v3/kv/range", {"key": b64(key), "serializable": True})[0], 503)
        proxy.stop()
        proxy.flags.remove("--dns-public")
        proxy.start()
        wait_for(lambda: b'"revision":0' not in request(proxy, "GET", "/debug/mirrors").data, "the copy to be loaded")
        self.assertFalse(resolves())

    def test_a_denied_registration_keeps_one_lease(self):
        self.enable_auth()
        proxy = self.agent([], "--user=host:pw", "--resolver-prefix=proxies", "--resolver-ttl=60", "--advertise-client-url=127.0.0.1:1")
        self.assert_logs(proxy, "failed to register this proxy")
        self.admin("role grant-permission host readwrite --prefix proxies/")
        wait_for(lambda: self.admin("get --prefix proxies/"), "the record")
        self.assertEqual(self.leases(), 1)


if __name__ == "__main__":
    support.main()
