#!/usr/bin/env tests/python
"""Lost hosts, drained hosts and the details of instances.    lost_services_test.py [--proxy PROGRAM] [TEST]"""

import datetime
import time

from tests.e2e import support
from tests.e2e.host_agent import FAST, HOST, HostCase, unchecked
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import try_post


class Lost(HostCase):
    def test_until_it_returns_or_is_forgotten(self):
        one, two = self.host(unchecked("web", instance="a")), self.host(unchecked("web", "db", instance="b"))
        self.settle(a_web="healthy", b_web="healthy", b_db="healthy")
        self.assertIn("not lost", self.service(one, "forget", HOST)[2])
        died = int(time.time())
        two.kill()
        lost = self.settle(a_web="healthy", b_web="lost", b_db="lost")["b_db"]
        self.assertEqual((lost["host_name"], lost["address"]), (HOST, "127.0.0.1:80"))
        self.assertTrue(died <= datetime.datetime.fromisoformat(lost["lost_at"]).timestamp() <= time.time())
        self.assertEqual(self.listed(""), {"a_web": {"service": "web.cluster.local", "instance": "a", "address": "127.0.0.1:80",
                                                     "state": "healthy", "reason": "", "tags": []}})
        self.assertEqual(self.service(one, "list", "--cluster")[1].count(", lost, "), 2)
        self.assertEqual(self.admin("service list --cluster --state=lost").count(f"host {HOST} stopped"), 2)
        self.assertEqual([len(self.fetch(one.port, f"/services{query}")[1]) for query in ("", "?state=lost", "?state=all")], [1, 2, 3])

        def gauges():
            page = support.metrics(one.port)
            return (support.total(page, "gatehouse_proxy_host_lost_instances", lost_host=HOST),
                    support.total(page, "gatehouse_proxy_service_lost_instances", service="db"))
        wait_for(lambda: gauges() == (2, 1), "the metrics")

        two.start()
        self.settle(a_web="healthy", b_web="healthy", b_db="healthy")
        wait_for(lambda: gauges() == (0, 0) and self.leases() == 2, "the loss to leave no trace")
        two.kill()
        self.settle(a_web="healthy", b_web="lost", b_db="lost")
        self.assertEqual(self.service(one, "forget", HOST, "--service=")[0], 128)
        self.assertEqual(self.service(one, "forget", HOST, "--service=db")[1], f"Forgot 1 lost instance of {HOST}\n")
        self.settle(a_web="healthy", b_web="lost")
        self.admin(f"service forget {HOST}")
        self.settle(a_web="healthy")
        self.assertEqual(self.leases(), 1)

    def test_without_a_survivor_and_until_the_retention_ends(self):
        only = self.host(unchecked("db", instance="a"), "--services-retention=2s")
        self.settle(a_db="healthy")
        only.kill()
        wait_for(lambda: self.listed("?state=lost"), "the loss")
        self.host([], f"--services-dir={self.scratch()}")
        wait_for(lambda: self.admin("get --prefix /skydns") == "", "the retention to end")

    def test_an_instance_that_returns_elsewhere_is_not_lost(self):
        self.host([], f"--services-dir={self.scratch()}")
        old = self.host(unchecked("web", "db", instance="a"))
        self.settle(a_web="healthy", a_db="healthy")
        old.kill()
        self.settle(a_web="lost", a_db="lost")
        self.host(unchecked("db", instance="a"), "--services-retention=0s")  # like 0.2.0, it writes no host record
        wait_for(lambda: "/db/" not in self.admin("get --prefix /skydns-hosts/"), "the record to shrink")
        self.assertEqual(list(self.listed("?state=lost")), ["a_web"])

    def test_a_deliberate_removal_leaves_nothing(self):
        proxies = [self.host(unchecked("web", instance=name), f"--services-linger={linger}s") for name, linger in (("a", 0), ("b", 1))]
        adder = self.host([])
        self.service(adder, "add", "web", "--instance=c", "--check=none")
        self.settle(a_web="healthy", b_web="healthy", c_web="healthy")
        self.service(adder, "remove", "web")
        for proxy in proxies:
            proxy.stop()
        wait_for(lambda: self.admin("get --prefix /skydns") == "", "all records to be deleted")

    def test_registration_does_not_depend_on_the_permission(self):
        self.enable_auth()
        proxy = self.host(unchecked("web", instance="a"), "--user=host:pw")
        self.expect(web="healthy")
        self.assert_logs(proxy, "may not be listed as lost")
        self.assertIn("/skydns-hosts/", self.service(proxy, "list")[2])
        self.assertEqual(self.fetch(proxy.port, "/services?state=all", "-u", "reader:pw")[0], 403)
        self.assertEqual(cluster.command(GATEHOUSECTL, "service", "list", "--cluster", "--state=lost", "--user=reader:pw", f"--endpoints={self.member}")[0], 1)
        self.admin("role grant-permission host readwrite --prefix /skydns-hosts/")
        self.settle(a_web="healthy")
        self.admin("role revoke-permission host --prefix /skydns-hosts/")
        self.service(proxy, "add", "db", "--check=none")
        wait_for(lambda: self.admin("get --prefix /skydns-hosts/alive/") == "", "the first lease to expire")
        self.expect(web="healthy", db="healthy")
        self.assertEqual(self.listed("?state=lost"), {})

    def test_a_deleted_host_record_is_written_again(self):
        self.host(unchecked("web", instance="a"))
        self.settle(a_web="healthy")
        self.assertEqual(self.admin("del --prefix /skydns-hosts/known/"), "1\n")
        self.settle(a_web="healthy")


class Drains(HostCase):
    def test_the_whole_host(self):
        self.enable_auth()
        proxy = self.agent(unchecked("web", "db", instance="a"), "--user=root:pw")
        self.settle(a_web="healthy", a_db="healthy")
        self.admin("role grant-permission reader write --prefix /skydns/local/cluster/web/")
        self.assertEqual(self.fetch(proxy.port, "/local/host/drain", "-XPUT", "-u", "reader:pw")[0], 403)
        for words in ([], ["--host", "web"], [""]):
            self.assertEqual(self.service(proxy, "drain", *words)[0], 1)
        self.service(proxy, "drain", "db")
        self.assertEqual(self.service(proxy, "drain", "--host", "--reason=kernel")[:2], (0, f"Host {HOST} drained\n"))
        self.assertEqual(self.admin("get --prefix /skydns/"), "")
        proxy.stop()
        proxy.start()
        self.service(proxy, "add", "new", "--instance=a", "--check=none")
        self.assertEqual(self.settle(a_web="drained", a_db="drained", a_new="drained")["a_new"]["reason"], "kernel")
        self.assertIn("resume --host", self.service(proxy, "resume", "web")[2])
        self.assertIn("a.db was drained separately", self.service(proxy, "resume", "--host")[2])
        self.settle(a_web="healthy", a_db="drained", a_new="healthy")

    def test_after_a_restart_with_another_instance_name(self):
        for what in ("--host", "web"):
            before = self.host(unchecked("web", instance="old"), "--services-linger=3s", "--services-retention=0s")
            wait_for(lambda: "old_web" in self.listed(), "the record")
            before.stop()
            self.assertEqual(self.service(self.host(unchecked("web", instance="new")), "drain", what)[0], 0)
            self.assertEqual(self.admin("get --prefix /skydns/"), "")

    def test_a_drain_survives_a_new_host_name(self):
        services = [{"name": "web", "check": "none"}, {"name": "db", "check": "none", "instance": "former"}]
        proxy = self.agent(services, "--services-linger=0s")
        for name in ("web", "db"):
            self.assertEqual(self.service(proxy, "drain", name)[0], 0)
        proxy.stop()
        # The files as a host named "former" leaves them.
        saved = proxy.directory / f"gatehouse-proxy/{proxy.port}/services"
        (saved / f"{(saved / 'default-instance').read_text()}.web.drained").rename(saved / "former.web.drained")
        (saved / "default-instance").write_text("former")
        proxy.start()
        self.expect(web="drained", db="drained")
        self.service(proxy, "resume", "web")
        proxy.stop()
        proxy.start()
        self.expect(web="healthy", db="drained")

    def test_during_nospace(self):
        proxy = self.agent(unchecked("web", "db", instance="a"))
        self.service(proxy, "drain", "web")
        self.settle(a_web="drained", a_db="healthy")
        try_post(self.member_port, "/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": 1, "alarm": "NOSPACE"})
        code, out, err = self.service(proxy, "resume", "web", "--command-timeout=3s")
        self.assertEqual((code, out), (1, ""))
        self.assertIn("database space exceeded", err)
        self.assertEqual(self.service(proxy, "drain", "db")[0], 0, "a refused write must not hold up a drain")
        self.settle(a_web="unregistered", a_db="unregistered")
        self.admin("alarm disarm")
        self.settle(a_web="healthy", a_db="drained")


class Details(HostCase):
    def test_checks_and_metadata(self):
        good, bad = ({**FAST, "address": "127.0.0.1", "port": port} for port in (self.member_port, cluster.free_port()))
        web = {"name": "web", "address": "127.0.0.2", "port": 1, "meta": {"version": 2.1, "owner": 'a: "b", c'}}
        proxy = self.agent([{**web, "instance": "a", "check": good}, {**web, "instance": "b", "checks": [good, {**bad, "name": "admin"}]}])
        self.service(proxy, "add", "db", "--instance=a", "--check=none", "--meta=role=x=y")
        found = self.settle(a_web="healthy", b_web="failing", a_db="healthy")
        self.assertEqual((found["a_web"]["checks"], found["a_db"]["meta"]), ([{"name": "tcp", "state": "passing"}], {"role": "x=y"}))
        wait_for(lambda: [each["state"] for each in self.listed()["b_web"]["checks"]] == ["passing", "failing"], "both verdicts")
        for query, name in (("_=123", "a"), ("state=healthy,lost", "a"), ("state=failing", "b")):
            (target,) = self.fetch(proxy.port, f"/services?{query}")[1]
            self.assertEqual(target["targets"], ["127.0.0.2:1"])
            self.assertLessEqual({"name": f"{name}.web.cluster.local", "service": "web.cluster.local", "__meta_gatehouse_meta_version": "2.1",
                                  "__meta_gatehouse_meta_owner": 'a: "b", c'}.items(), target["labels"].items())
        for query in ("tags=x", "tags=2", "state=down", "labels=all"):
            self.assertEqual(self.fetch(proxy.port, f"/services?{query}")[0], 400, query)

    def test_invalid_fields_are_named(self):
        file = self.scratch() / "web.yaml"
        for line, field in (("meta: {a-b: 1}", "meta"), ("meta: text", "meta"), ("meta: {a: [1]}", "meta"), (f"meta: {{a: {'x' * 9000}}}", "meta"),
                            ("check: {address: '127.0.0.1:80'}", "check.address")):
            file.write_text(f"services:\n- name: web\n  port: 80\n  {line}\n")
            code, out, _ = cluster.command(support.PROXY, "--check-config", f"--services-dir={file.parent}")
            self.assertEqual(code, 1)
            self.assertIn(f"{file}:4: services[0].{field}", out)

    def test_two_thousand_services_are_listed(self):
        proxy = self.agent(unchecked(*(f"s{n}" for n in range(2000)), instance="a"))
        wait_for(lambda: self.service(proxy, "list")[1].count(", registered,") == 2000, "all of them")


if __name__ == "__main__":
    support.main()
