#!/usr/bin/env tests/python
"""Names of services and instances that are easy to get wrong, and where a proxy keeps them."""

import time

from tests.e2e import support
from tests.e2e.host_agent import HostCase
from tests.lib import cluster
from tests.lib.cluster import wait_for


def web(port):
    return [{"name": "web", "instance": "a", "port": port, "check": "none"}]


class ServiceNames(HostCase):
    def addresses(self):
        return {name: each["address"] for name, each in self.listed("").items()}

    def test_a_name_with_the_domain_or_the_instance(self):
        proxy = self.host([])
        code, _, err = self.service(proxy, "add", "web.cluster.local", "--port=80")
        self.assertEqual(code, 1)
        self.assertIn("name the service web", err)
        self.assertEqual(self.service(proxy, "add", "shop", "--instance=g2", "--check=none")[1], "Service g2.shop added\n")
        for name in ("g2.shop", "shop.cluster.local"):
            self.assertIn("name the service shop and the instance g2", self.service(proxy, "drain", name)[2])

    def test_a_service_outside_the_zones(self):
        resolver = self.proxy([self.member], f"--dns-addr=127.0.0.1:{cluster.free_port()}", "--dns-zones=example.test")
        self.host(web(80))
        self.assertIn("web.cluster.local", self.assert_logs(resolver, "is outside --dns-zones"))

    def test_two_proxies_of_one_host_with_one_instance_name(self):
        first = self.host(web(80))
        wait_for(self.addresses, "the first record")
        second = self.host(web(81))
        both = {"a_web": "127.0.0.1:80", "a-127-0-0-1_web": "127.0.0.1:81"}
        wait_for(lambda: self.addresses() == both, "both records")
        self.assert_logs(second, "another proxy of this host has the same instance name")
        time.sleep(7)  # one audit of each
        self.assertEqual(self.addresses(), both)
        first.kill()
        wait_for(lambda: self.addresses() == {"a_web": "127.0.0.1:81"}, "the plain name", 20)

    def test_a_new_port_after_a_crash_does_not_wait_for_the_lease(self):
        path = self.scratch() / "proxy.yaml"
        path.write_text("services: [{name: web, instance: a, port: 80, check: none}]")
        proxy = self.proxy([self.member], f"--config-file={path}", "--services-ttl=10m")
        wait_for(self.addresses, "the record")
        proxy.kill()
        path.write_text(path.read_text().replace("80", "81"))
        proxy.start()
        wait_for(lambda: self.addresses() == {"a_web": "127.0.0.1:81"}, "the new record alone")

    def test_a_drain_survives_a_restart_from_another_directory(self):
        proxy = self.host(web(80))
        proxy.environment["XDG_STATE_HOME"] = str(proxy.directory)
        self.service(proxy, "add", "db", "--check=none")
        self.service(proxy, "drain", "web")
        proxy.stop()
        # As release 0.6.0 leaves it.
        (proxy.directory / f"gatehouse-proxy/{proxy.port}").rename(proxy.directory / "default.proxy")
        for directory in (proxy.directory, self.scratch()):
            proxy.directory = directory
            proxy.start()
            wait_for(lambda: "db, " in self.service(proxy, "list")[1], "the services")
            self.assertRegex(self.service(proxy, "list")[1], r"web, a, .*drained")
            self.expect(web="drained", db="healthy")
            proxy.stop()


if __name__ == "__main__":
    support.main()
