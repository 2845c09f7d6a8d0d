#!/usr/bin/env tests/python
"""Discovery while hosts, members or records are in trouble.    host_trouble_test.py [--proxy PROGRAM] [TEST]"""

import concurrent.futures
import contextlib
import http.server
import json
import os
import socket
import sys
import threading
import time

from tests.e2e import support
from tests.e2e.host_agent import FAST, HOST, HostCase, unchecked
from tests.lib import cluster, dns_message, etcd_grpc
from tests.lib.cluster import wait_for
from tests.lib.relay import Relay

SERVFAIL = 2


class TroubleCase(HostCase):
    def reader(self, *flags, endpoint=None):
        self.dns_port = cluster.free_port()
        return self.proxy([endpoint or self.member], f"--dns-addr=127.0.0.1:{self.dns_port}", "--dns-zones=cluster.local", *flags)

    def addresses(self, name="web"):
        """How many the reader returns, or None for SERVFAIL."""
        response = dns_message.ask(self.dns_port, dns_message.question(f"{name}.cluster.local"))
        return None if response[3] & 15 == SERVFAIL else response[7]

    def total(self, proxy, name):
        return support.total(support.metrics(proxy.port), f"gatehouse_proxy_{name}")

    def clones(self, services, count=2):
        return [self.host(services, f"--services-address=127.0.0.{n + 1}") for n in range(count)]


class KeepIfLost(TroubleCase):
    def application(self):
        port = cluster.free_port()
        server = self.daemon(sys.executable, "-m", "http.server", "-b", "127.0.0.1", str(port))
        wait_for(lambda: support.curl(f"http://127.0.0.1:{port}/")[0] == 0, "the application")
        return server, port

    def test_in_dns_and_templates(self):
        application, port = self.application()
        link = self.enterContext(Relay(self.member))
        services = [{"name": name, "instance": "a", "port": port, "check": "none", **more}
                    for name, more in (("web", {"keep-if-lost": "10m"}), ("api", {"keep-if-lost": "5m"}), ("db", {}))]
        self.proxy([link.endpoint], self.config(services=services), "--services-ttl=3s")
        source, rendered = self.scratch() / "source", self.scratch() / "rendered"
        source.write_text("[{{#services.web}}{{instance}}{{/services.web}}]")
        template = {"source": str(source), "destination": str(rendered), "services": ["web"], "interval": "100ms"}
        reader = self.reader(self.config(templates=[template]))
        wait_for(lambda: [self.addresses(name) for name in ("web", "api", "db")] == [1, 1, 1], "the records")
        wait_for(lambda: rendered.exists() and rendered.read_text() == "[a]", "the file")
        wait_for(lambda: self.admin("get --prefix /skydns-status/ --keys-only").count("#keep") == 2, "the markers")
        written = rendered.stat().st_mtime_ns

        link.cut()
        wait_for(lambda: self.assertEqual(self.addresses(), 1) or self.total(reader, "kept_instances") == 2, "the expiry")
        self.assertEqual(self.addresses("db"), 0)
        self.assertEqual(self.total(reader, "service_kept_instances"), 2)
        self.assertIn("kept by the hosts", self.listed("?state=lost")["a_web"]["reason"])
        self.assertEqual([each["name"] for each in self.fetch(reader.port, "/debug/kept")[1]["items"]],
                         ["a.api.cluster.local", "a.web.cluster.local"])
        findings = cluster.command(cluster.GATEHOUSECTL, "doctor", f"--endpoints={self.member}")[1]
        self.assertIn(f"lost: {HOST}", findings)
        self.assertIn("no registered instance: api.cluster.local, db.cluster.local, web.cluster.local", findings)

        reader.stop()
        reader.start()
        wait_for(lambda: self.addresses() == self.addresses("api") == 1, "the restarted reader to find them")
        self.assertEqual(rendered.stat().st_mtime_ns, written)

        wait_for(lambda: self.admin("get --prefix /skydns-hosts/lost/"), "the loss to be recorded")
        self.admin(f"service forget {HOST} --service api")
        wait_for(lambda: self.addresses("api") == 0, "the forgotten instance to leave")
        self.assertEqual(self.addresses(), 1)
        application.kill()
        wait_for(lambda: self.addresses() == 0 and rendered.read_text() == "[]", "the closed port to be noticed")

    def test_a_hung_host_leaves_and_its_replacement_takes_the_name(self):
        application, port = self.application()
        services = [{"name": "web", "instance": "a", "port": port, "check": "none", "keep-if-lost": "1h"}]
        self.reader()
        old = self.host(services, "--services-address=127.0.0.1")
        wait_for(lambda: "#keep" in self.admin("get --prefix /skydns-status/"), "the marker")
        new = self.host(services, "--services-address=127.0.0.2")
        wait_for(lambda: self.addresses() == 2, "both hosts")
        self.assertIn("web, a-127-0-0-2, ", self.service(new, "list")[1])
        for words in (("drain", "web", "--instance=a-127-0-0-2"), ("resume", "web", "--instance=a", "--wait")):
            self.assertEqual(self.service(new, *words)[0], 0)

        for process in (application, old):
            process.pause()
            self.addCleanup(process.resume)
        name = dns_message.question("a.web.cluster.local")
        wait_for(lambda: socket.inet_aton("127.0.0.2") in dns_message.ask(self.dns_port, name) and self.addresses() == 1, "the name")
        self.assertIn("web, a, 127.0.0.2:", self.service(new, "list")[1])

    def test_a_drain_deletes_an_inherited_marker_with_a_role_for_only_some_statuses(self):
        self.enable_auth()
        self.admin("role grant-permission host readwrite --prefix /skydns-status/local/cluster/web/")
        flags = ("--user=host:pw", "--services-address=127.0.0.1")
        before = self.host([{"name": "web", "instance": "a", "port": 80, "check": "none", "keep-if-lost": "1h"}], *flags)
        wait_for(lambda: "#keep" in self.admin("get --prefix /skydns-status/"), "the marker")
        before.kill()
        after = self.host(unchecked("db", "web", instance="b"), *flags)
        self.assertEqual(self.service(after, "drain", "web")[0], 0)
        self.assertNotIn("#keep", self.admin("get --prefix /skydns-status/"))

    def test_a_drain_succeeds_with_a_role_that_allows_no_markers(self):
        self.enable_auth()
        names = ("api", "db", "web")
        host = self.agent([{**each, "keep-if-lost": "1h"} for each in unchecked(*names, instance="a")], "--user=host:pw")
        wait_for(lambda: self.admin("get --prefix /skydns/ --keys-only").count("/skydns/") == len(names), "the records")
        for name in names:
            code, _, error = self.service(host, "drain", name)
            self.assertEqual(code, 0, error)
        self.assertEqual(self.admin("get --prefix /skydns/"), "")

    def test_a_service_that_was_removed_during_a_crash_is_not_kept(self):
        flags = (f"--data-dir={self.scratch()}", "--services-address=127.0.0.1")
        before = self.host([{"name": "web", "port": 80, "check": "none", "keep-if-lost": "1h"}], *flags)
        wait_for(lambda: "#keep" in self.admin("get --prefix /skydns-status/"), "the marker")
        before.kill()
        self.host(unchecked("db", instance="a"), *flags)
        wait_for(lambda: self.admin("get --prefix /skydns-status/") == "", "the marker to be deleted")

    def test_the_only_service_was_removed_during_a_crash(self):
        directory = self.scratch()
        (directory / "web.yaml").write_text("services: [{name: web, port: 80, check: none, keep-if-lost: 1h}]")
        # Without a host record, only the copy of the file shows the service.
        host = self.proxy([self.member], f"--services-dir={directory}", f"--data-dir={self.scratch()}", "--services-retention=0")
        wait_for(lambda: "#keep" in self.admin("get --prefix /skydns-status/"), "the marker")
        host.kill()
        (directory / "web.yaml").unlink()
        host.start()
        wait_for(lambda: self.admin("get --prefix /skydns-status/") == "", "the marker to be deleted")

    def test_the_only_service_was_removed_from_the_configuration_file(self):
        self.reader("--services-ttl=3s")  # it moves the record of a lost host
        for lost in (False, True):
            with self.subTest(lost=lost):
                config = self.scratch() / "proxy.yaml"
                config.write_text(f"services: [{{name: web, port: 80, check: none, keep-if-lost: 1h}}]\nservices-ttl: {3 if lost else 60}s")
                host = self.proxy([self.member], f"--config-file={config}")
                wait_for(lambda: "#keep" in self.admin("get --prefix /skydns-status/"), "the marker")
                host.kill()
                if lost:
                    wait_for(lambda: self.admin("get --prefix /skydns-hosts/lost/"), "the loss to be recorded")
                config.write_text("services: []")
                host.start()
                wait_for(lambda: self.admin("get --prefix /skydns-status/") == "", "the marker to be deleted")
                host.stop()


class OneHost(TroubleCase):
    def test_clones_with_declared_instance_names_all_serve(self):
        clones = self.clones(unchecked("web", instance="w1") + unchecked("web", instance="w2"), 3)
        self.reader()
        wait_for(lambda: self.admin("get --prefix /skydns/").count('"host"') == 6, "six records")
        self.assertEqual(self.addresses("w1.web"), 1)
        self.assertEqual(self.service(clones[0], "drain", "--host")[0], 0)
        wait_for(lambda: self.addresses() == 2, "the two other hosts")

    def test_the_guard_keeps_the_last_instance(self):
        hosts = self.clones([{"name": "web", "port": 80, "ttl": 1, "check": "none"}])
        self.admin('put /skydns/com/example/web/other {"host":"10.1.2.3"}')
        wait_for(lambda: self.admin("get --prefix /skydns/local/").count('"host"') == 2, "both records")
        results = []
        drains = [threading.Thread(target=lambda each=each: results.append(self.service(each, "drain", "web", "--min-healthy=1")[0]))
                  for each in hosts]
        for step in (threading.Thread.start, threading.Thread.join):
            for drain in drains:
                step(drain)
        self.assertIn(1, results)
        for host in hosts:
            self.assertEqual(self.service(host, "resume", "web", "--wait")[0], 0)
        began = time.monotonic()
        self.assertEqual(self.service(hosts[0], "drain", "web", "--min-healthy=1", "--wait")[0], 0)
        self.assertGreater(time.monotonic() - began, 1)
        for what in ("web", "--host"):
            code, _, err = self.service(hosts[1], "drain", what, "--min-healthy=1")
            self.assertEqual(code, 1)
            self.assertIn("web.cluster.local would have 0 healthy instances", err)
        self.assertIn("127.0.0.2", self.admin("get --prefix /skydns/local/"))

    def test_simultaneous_guarded_drains_never_delete_the_last_record(self):
        hosts = self.clones(unchecked("web", instance="a"), 3)
        for _ in range(5):
            for host in hosts:
                self.assertEqual(self.service(host, "resume", "web", "--wait")[0], 0)
            first = json.loads(self.admin("get / -w json"))["header"]["revision"]
            with concurrent.futures.ThreadPoolExecutor() as pool:
                codes = pool.map(lambda host: self.service(host, "drain", "web", "--min-healthy=1")[0], hosts)
            self.assertEqual(sorted(codes), [0, 0, 1])
            for revision in range(first, json.loads(self.admin("get / -w json"))["header"]["revision"] + 1):
                self.assertIn("/web/", self.admin(f"get --prefix /skydns/ --keys-only --rev={revision}"))

    def test_the_guard_does_not_count_the_instances_own_former_record(self):
        host = self.host([], "--services-address=127.0.0.1", f"--data-dir={self.scratch()}")
        for change in (f"--port={cluster.free_port()}", "--address=127.0.0.2"):
            self.assertEqual(self.service(host, "add", "web", "--port=80", "--check=none")[0], 0)
            self.assertEqual(self.service(host, "resume", "web", "--wait")[0], 0)
            self.assertEqual(self.service(host, "add", "web", f"--port={cluster.free_port()}", change, "--interval=1h")[0], 0)
            self.assertIn("would have 0 healthy instances", self.service(host, "drain", "web", "--min-healthy=1")[2])
            self.assertIn('"port":80', self.admin("get --prefix /skydns/"))

    def test_the_guard_does_not_count_the_record_of_the_previous_process(self):
        flags = ("--services-address=127.0.0.1", f"--data-dir={self.scratch()}")
        before = self.agent(unchecked("web", instance="old"), *flags)
        self.settle(old_web="healthy")
        before.kill()
        after = self.agent([{"name": "web", "instance": "new", "port": 81, "check": "none"}], *flags)
        wait_for(lambda: "web/new" in self.admin("get --prefix /skydns-hosts/known/"), "the host's record")
        self.assertIn("would have 0 healthy instances", self.service(after, "drain", "web", "--min-healthy=1")[2])

    def test_no_guarded_drain_follows_its_reported_failure(self):
        link = self.enterContext(Relay(self.member))
        self.admin('put /skydns/local/cluster/web/other {"host":"10.1.2.3","port":80}')
        host = self.proxy([link.endpoint], self.config(services=unchecked("web", instance="a")))
        self.assertEqual(self.service(host, "resume", "web", "--wait")[0], 0)
        link.request_delay_s = 1.5
        code, _, error = self.service(host, "drain", "web", "--min-healthy=1", "--command-timeout=1s")
        self.assertEqual(code, 1)
        self.assertIn("not drained", error)
        link.request_delay_s = 0
        time.sleep(3)
        self.assertFalse(self.fetch(host.port, "/debug/services")[1]["items"][0]["drained"])
        wait_for(lambda: self.admin("get /skydns/local/cluster/web/a"), "the record")

    def test_the_guard_works_beyond_the_size_of_a_transaction(self):
        with contextlib.closing(etcd_grpc.Client(self.member)) as client:
            for number in range(200):
                client.put(f"/skydns/local/cluster/web/{number}", json.dumps({"host": f"10.1.2.{number}"}))
        host = self.host(unchecked("web", instance="a"))
        self.assertEqual(self.service(host, "resume", "web", "--wait")[0], 0)
        self.assertIn("would have 200 healthy instances", self.service(host, "drain", "web", "--min-healthy=201")[2])
        self.assertEqual(self.service(host, "drain", "web", "--min-healthy=200")[0], 0)
        self.assertEqual(self.admin("get /skydns/local/cluster/web/a"), "")

    def test_an_emptied_file_is_reported_and_removes_nothing(self):
        directory = self.scratch()
        host = self.proxy([self.member], f"--services-dir={directory}")
        for rest in ("", "# generated\nservices:\n"):
            (directory / "web.yaml").write_text(json.dumps({"services": unchecked("web", instance="a")}))
            self.expect(web="healthy")
            wait_for(lambda: self.service(host, "list")[2] == "", "the file to be valid")
            (directory / "web.yaml").write_text(rest)
            wait_for(lambda: "web.yaml is empty" in self.service(host, "list")[2], "the error")
            self.assertIn("web.yaml is empty", host.log())
            self.assertIn("web", self.service(host, "list")[1])
            self.expect(web="healthy")
        (directory / "web.yaml").write_text("services: []")
        self.expect()
        wait_for(lambda: self.service(host, "list")[2] == "", "the error to end")

    def test_the_tabs_of_a_script_reach_the_shell(self):
        if os.geteuid() != 0:
            self.skipTest("only root may declare commands")
        file = self.scratch() / "proxy.yaml"
        script = "".join(f"      {line}\n" for line in ("cat <<-EOF", "\ttext", "\tEOF", "exit 1"))
        file.write_text(f"services:\n- name: web\n  check:\n    exec:\n    - sh\n    - -c\n    - |\n{script}")
        file.chmod(0o644)
        host = self.proxy([self.member], f"--config-file={file}")
        wait_for(lambda: "exit code 1: text" in self.service(host, "list")[1], "the check to fail")

    def test_services_stay_registered_while_the_proxys_account_is_replaced(self):
        self.enable_auth()
        file, record = self.scratch() / "proxy.yaml", "get /skydns/local/cluster/{}/a -w json"

        def configure(user, password, *names):
            file.write_text(json.dumps({"user": user, "password": password, "services": unchecked(*names, instance="a")}))
        configure("host", "pw", "web")
        host = self.proxy([self.member], f"--config-file={file}")
        self.expect(web="healthy")
        before = json.loads(self.admin(record.format("web")))["kvs"]
        for line in ("user add second:pw", "user grant-role second host"):
            self.admin(line)
        configure("second", "pw", "web")
        wait_for(lambda: any("signed in" in line and '"second"' in line for line in host.log().splitlines()), "the new user's login")
        self.admin("user delete host")
        configure("second", "pw", "web", "db")
        self.expect(web="healthy", db="healthy")

        status, _ = self.fetch(self.member_port, "/v3/auth/user/changepw", "-u", "root:pw", "-d", '{"name": "second", "password": "new"}')
        self.assertEqual(status, 200)
        configure("second", "new", "web", "db", "api")
        self.expect(web="healthy", db="healthy", api="healthy")
        self.assertEqual(json.loads(self.admin(record.format("web")))["kvs"], before)

    def test_the_guard_leaves_no_drain_that_the_members_have_not_confirmed(self):
        link = self.enterContext(Relay(self.member))
        self.admin('put /skydns/local/cluster/web/other {"host":"10.1.2.3","port":80}')
        host = self.reader(self.config(services=unchecked("web", instance="a")), endpoint=link.endpoint)
        wait_for(lambda: self.addresses() == 2, "both records")
        link.cut()
        self.assertNotEqual(self.service(host, "drain", "web", "--min-healthy=1", "--command-timeout=1s")[0], 0)
        self.assertFalse(self.fetch(host.port, "/debug/services")[1]["items"][0]["drained"])

    def test_the_tool_waits_for_a_busy_proxy(self):
        pages = [{"silent": ["loop-0"], "items": []}] * 2

        class Busy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if len(pages) == 1:
                    time.sleep(6)  # longer than the default timeout
                page = pages.pop() if pages and "/debug/services" in self.path else {"items": [{"service": "web"}]}
                self.send_response(200)
                self.end_headers()
                self.wfile.write(json.dumps(page).encode())

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Busy))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.assertIn("web", self.ctl("service", "list", f"--proxy=127.0.0.1:{server.server_port}", "--command-timeout=30s"))

    def test_the_guard_lets_a_failing_instance_go(self):
        host = self.host([{"name": "web", "port": cluster.free_port(), "check": FAST}])
        self.expect(web="failing")
        self.assertEqual(self.service(host, "drain", "web", "--min-healthy=1")[0], 0)

    def test_a_unit_that_starts_on_a_drained_host_returns_with_it(self):
        host = self.host(unchecked("web", instance="a"))
        self.assertEqual([self.service(host, *words.split())[0] for words in ("drain --host", "drain web", "resume web")], [0, 0, 1])
        self.settle(a_web="drained")
        self.assertEqual(self.service(host, "resume", "--host", "--wait")[0], 0)
        self.assertEqual(self.listed()["a_web"]["state"], "healthy")

    def test_ready_means_that_names_resolve(self):
        self.admin('put /skydns/local/cluster/web/a {"host":"10.1.2.3"}')
        link = self.enterContext(Relay(self.member))
        link.request_delay_s = 0.1
        path = self.scratch() / "notify"
        notifications = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        notifications.bind(str(path))
        notifications.settimeout(30)
        self.dns_port = cluster.free_port()
        for expected in (1, None):
            proxy = self.daemon(support.PROXY, f"--endpoints={link.endpoint}", "--listen-addr=127.0.0.1:0", "--dns-zones=cluster.local",
                                f"--dns-addr=127.0.0.1:{self.dns_port}", environment={"NOTIFY_SOCKET": str(path)})
            self.assertEqual((notifications.recv(100), self.addresses()), (b"READY=1", expected))
            proxy.kill()
            link.cut()

    def test_the_disk_copy_serves_until_the_list_is_complete(self):
        with contextlib.closing(etcd_grpc.Client(self.member)) as client:
            client.put("/skydns/local/cluster/web/a", '{"host":"10.1.2.3"}')
            for number in range(20):
                client.put(f"/skydns/local/cluster/other/{number}", json.dumps({"text": "x" * 50_000}))
        link = self.enterContext(Relay(self.member))
        copies = self.scratch()
        reader = self.reader(f"--mirror-dir={copies}", endpoint=link.endpoint)
        wait_for(lambda: self.addresses() == 1, "the record")
        reader.stop()
        link.hold_after(100_000)
        reader.start()
        wait_for(lambda: link.held and self.addresses() == 1, "an answer from the copy")
        self.assertNotIn("mirror is loaded", reader.log())
        self.admin('put /skydns/local/cluster/web/b {"host":"10.1.2.4"}')
        link.release()
        wait_for(lambda: self.addresses() == 2, "the list")


class Fleet(TroubleCase):
    def test_a_mirror_resumes_after_a_restart_of_all_members(self):
        reader = self.reader()
        self.admin('put /skydns/local/cluster/web/a {"host":"10.1.2.3"}')
        wait_for(lambda: self.addresses() == 1, "the record")
        self.etcd[0].kill()
        self.etcd[0].start()
        self.admin('put /skydns/local/cluster/web/b {"host":"10.1.2.4"}')
        wait_for(lambda: self.addresses() == 2, "the next record")
        self.assertEqual((self.total(reader, "cache_comparisons_total"), self.total(reader, "cache_reloads_total")), (0, 1))

    def test_dns_returns_after_too_many_records_are_removed(self):
        self.reader("--mirror-max-bytes=200000")
        self.admin('put /skydns/local/cluster/web/a {"host":"10.1.2.3"}')
        with contextlib.closing(etcd_grpc.Client(self.member)) as client:
            for number in range(30):
                client.put(f"/skydns/local/cluster/junk/{number}", json.dumps({"text": "x" * 10_000}))
        wait_for(lambda: self.addresses() is None, "the mirror to be dropped")
        self.admin("del --prefix /skydns/local/cluster/junk/")
        wait_for(lambda: self.addresses() == 1, "DNS to return", 20)

    def test_an_application_host_leaves_the_fleet_to_others(self):
        self.admin('put /skydns-hosts/known/g:gone@1 {"host_name":"gone","retention":3600}')
        host = self.host(unchecked("web", instance="a"), "--services-group=g",
                         f"--dns-addr=127.0.0.1:{cluster.free_port()}", "--dns-zones=cluster.local")
        self.settle(a_web="healthy")
        time.sleep(3)  # three polls of a proxy that tracks hosts
        self.assertEqual(self.admin("get --prefix /skydns-hosts/lost/"), "")
        self.assertLess(len(support.metrics(host.port)), 300)
        self.assertEqual(self.fetch(host.port, "/cluster/services?state=lost")[1], {"instances": [], "lost_hosts": ["gone"]})

    def test_a_refused_service_is_no_target(self):
        self.enable_auth()
        for line in ("user add web:pw", "role add web", "user grant-role web web", "role grant-permission web read --prefix /skydns",
                     *(f"role grant-permission web readwrite --prefix {each}" for each in ("/skydns/local/cluster/web/", "/skydns-hosts/"))):
            self.admin(line)
        self.host(unchecked("web", "db", instance="a"), "--user=web:pw", "--services-group=web")
        self.settle(a_web="healthy")

    def test_a_listing_of_one_service_reads_no_other(self):
        with contextlib.closing(etcd_grpc.Client(self.member)) as client:
            client.put("/skydns/local/cluster/web/a", '{"host":"10.1.2.3","port":80}')
            for number in range(20):
                client.put(f"/skydns/local/cluster/db/{number}", json.dumps({"host": "10.1.2.4", "port": 80, "text": "x" * 50_000}))
        link = self.enterContext(Relay(self.member))
        proxy = self.proxy([link.endpoint], "--mirror-by-use=false")
        self.assertEqual(len(self.fetch(proxy.port, "/services")[1]), 21)
        link.hold_after(40_000)
        self.assertEqual(len(self.fetch(proxy.port, "/services?service=web")[1]), 1)
        self.assertEqual(len(self.fetch(proxy.port, "/cluster/services?service=web")[1]["instances"]), 1)
        self.assertEqual(self.fetch(proxy.port, "/cluster/services?state=lost")[1], {"instances": []})


if __name__ == "__main__":
    support.main()
