#!/usr/bin/env tests/python
"""Draining a host from another machine."""

import json
import time

from tests.e2e import support
from tests.e2e.host_agent import HOST, HostCase
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

SERVICES = [{"name": "web", "instance": "a", "port": 80, "check": "none", "keep-if-lost": "1m"},
            {"name": "db", "instance": "a", "address": "192.0.2.1", "check": "none"}]


class RemoteDrain(HostCase):
    def remote(self, verb, host, *more):
        return cluster.command(GATEHOUSECTL, "service", verb, "--remote", host, f"--endpoints={self.member}", *(more or self.login))

    def records(self):
        keys = self.admin("get --prefix /skydns --keys-only").split()
        return [key for key in keys if key.startswith("/skydns/") or key.endswith("#keep")]

    def start(self, *flags):
        proxy = self.host(SERVICES, "--services-address=127.0.0.1", *flags)
        self.settle(a_web="healthy", a_db="healthy")
        wait_for(lambda: len(self.records()) == 3, "two records and a marker")
        return proxy

    def test_it_lasts_until_it_is_resumed(self):
        proxy = self.start()
        self.assertEqual(self.remote("drain", HOST, "--reason=ssh hangs")[:2], (0, f"Host {HOST} (127.0.0.1) drained\n"))
        self.assertEqual(self.records(), [])
        self.assertEqual(self.settle(a_web="drained", a_db="drained")["a_web"]["reason"], "ssh hangs")
        revision = json.loads(self.admin("get x -w json"))["header"]["revision"]
        self.assert_logs(proxy, "this host has been drained from another machine")
        proxy.kill()
        proxy.start()
        self.service(proxy, "add", "late", "--instance=a", "--check=none")
        self.settle(a_web="drained", a_db="drained", a_late="drained")
        code, _, err = self.service(proxy, "resume", "--host")
        self.assertEqual(code, 1)
        self.assertIn("service resume --remote 127.0.0.1", err)
        for past in range(revision, json.loads(self.admin("get x -w json"))["header"]["revision"] + 1):
            self.assertEqual(self.admin(f"get --prefix /skydns/ --rev={past}"), "")
        self.assertEqual(self.remote("resume", "127.0.0.1", "--wait")[0], 0)
        self.expect(web="healthy", db="healthy", late="healthy")

    def test_it_takes_one_clone(self):
        for n in (1, 2):
            self.host([{"name": "web", "port": 80, "check": "none"}], f"--services-address=127.0.0.{n}")
        wait_for(lambda: len([each for each in self.listed().values() if each["state"] == "healthy" and "host_name" in each]) == 2, "both")
        wait_for(lambda: "-127-0-0-" in self.admin("get --prefix /skydns-hosts/known/"), "the second name")
        self.assertIn("several hosts match", self.remote("drain", HOST)[2])
        self.assertEqual(self.remote("drain", "127.0.0.2")[0], 0)
        time.sleep(7)  # one audit of each
        self.assertEqual({each["address"]: each["state"] for each in self.listed().values()},
                         {"127.0.0.1:80": "healthy", "127.0.0.2:80": "drained"})

    def test_a_lost_clone_is_not_mistaken_for_the_other(self):
        clones = [self.host([{"name": "web", "port": 80, "check": "none"}], f"--services-address=127.0.0.{n}") for n in (1, 2)]
        wait_for(lambda: len(self.admin("get --prefix /skydns-hosts/alive/ --keys-only").split()) == 2, "both")
        clones[0].kill()
        wait_for(lambda: self.admin("get --prefix /skydns-hosts/lost/"), "the loss")
        code, _, err = self.remote("drain", HOST)
        self.assertEqual((code, len(self.records())), (1, 1))
        self.assertRegex(err, r"several hosts match: \S+ at 127.0.0.1, \S+ at 127.0.0.2")

    def test_it_takes_all_groups_and_does_not_depend_on_the_retention(self):
        proxies = [self.host([{"name": group, "port": 80, "check": "none"}], "--services-address=127.0.0.1", f"--services-group={group}")
                   for group in ("one", "two")]
        wait_for(lambda: len(self.records()) == len(self.admin("get --prefix /skydns-hosts/alive/ --keys-only").split()) == 2, "both")
        self.assertEqual((self.remote("drain", HOST)[0], self.records()), (0, []))
        proxies[0].kill()
        proxies[0].flags.append("--services-retention=0s")
        proxies[0].start()
        self.assert_logs(proxies[0], "this host has been drained from another machine")
        self.assertEqual((self.records(), self.remote("resume", HOST)[0]), ([], 0))
        wait_for(lambda: len(self.records()) == 2, "both to return", 30)

    def test_it_needs_write_permission_on_the_records(self):
        self.enable_auth()
        self.admin("role grant-permission reader readwrite --prefix /skydns-hosts/")
        self.start("--user=root:pw")
        code, _, err = self.remote("drain", HOST, "--user=reader:pw")
        self.assertEqual((code, len(self.records()), self.admin("get --prefix /skydns-hosts/drained/")), (1, 3, ""))
        self.assertIn("must be allowed to write the host's records", err)

    def test_a_host_that_may_not_read_its_drain_is_refused_until_it_may(self):
        self.enable_auth()
        for prefix in ("/skydns-status/", "/skydns-hosts/alive/", "/skydns-hosts/known/", "/skydns-hosts/lost/"):
            self.admin(f"role grant-permission host readwrite --prefix {prefix}")
        self.start("--user=host:pw")
        code, _, err = self.remote("drain", HOST)
        self.assertEqual((code, len(self.records())), (1, 3))
        self.assertIn("permission to read /skydns-hosts/drained/", err)
        self.admin("role grant-permission host read --prefix /skydns-hosts/drained/")
        wait_for(lambda: self.remote("drain", HOST)[0] == 0, "the proxy to notice its permission", 60)
        self.settle(a_web="drained", a_db="drained")
        self.assertEqual(self.records(), [])

    def test_it_takes_services_that_the_host_has_not_listed_yet(self):
        proxy = self.start()
        for number in range(300):
            self.assertTrue(support.try_post(proxy.port, "/local/services", {"name": f"s{number}", "port": 80, "check": "none"}))
        self.assertEqual(self.remote("drain", HOST)[0], 0)
        self.assertEqual(self.records(), [])

    def test_a_local_resume_right_after_it_fails(self):
        proxy = self.start()
        self.assertEqual(self.remote("drain", HOST)[0], 0)
        code, _, err = self.service(proxy, "resume", "web", "--wait", "--command-timeout=3s")
        self.assertEqual(code, 1)
        self.assertIn("service resume --remote", err)

    def test_a_host_that_would_undo_it_is_refused(self):
        self.admin('put /skydns-hosts/known/old@1 {"host_name":"old","retention":3600,"release":"0.6.0","group":"g"}')
        self.assertIn("would register its services again", self.remote("drain", "old")[2])
        self.assertIn("no such host", self.remote("drain", "nobody")[2])


if __name__ == "__main__":
    support.main()
