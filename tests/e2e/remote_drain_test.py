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
        self.assertEqual(self.remote("drain", HOST, "--reason=ssh hangs")[:2], (0, f"Host {HOST} drained\n"))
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

    def test_it_needs_write_permission_on_the_records(self):
        self.enable_auth()
        self.admin("role grant-permission reader readwrite --prefix /skydns-hosts/")
        self.start("--user=root:pw")
        code, _, err = self.remote("drain", HOST, "--user=reader:pw")
        self.assertEqual((code, len(self.records()), self.admin("get --prefix /skydns-hosts/drained/")), (1, 3, ""))
        self.assertIn("must be allowed to write the host's records", err)

    def test_a_host_that_would_undo_it_is_refused(self):
        self.admin('put /skydns-hosts/known/old@1 {"host_name":"old","retention":3600,"release":"0.6.0","group":"g"}')
        self.assertIn("would register its services again", self.remote("drain", "old")[2])
        self.assertIn("no such host", self.remote("drain", "nobody")[2])


if __name__ == "__main__":
    support.main()
