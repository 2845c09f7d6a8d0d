#!/usr/bin/env tests/python
"""The health checks of examples/docker-compose.yml run in the image, and pass only while there is a quorum."""

import shlex

import yaml

from tests.lib import cluster
from tests.packages import containers


class Compose(containers.Case):
    def test_health_checks(self):
        services = yaml.safe_load((cluster.ROOT / "examples/docker-compose.yml").read_text())["services"]
        layout, running, daemons = containers.make_image(self.archive), {}, {}
        for name, service in services.items():
            running[name] = container = containers.from_image(layout, self.version)
            container.environment |= service.get("environment", {})
            container.network = self.add_host()
            (self.work / name).mkdir()
            container.mounts = {"/etc/resolv.conf": self.resolv_conf, "/var/lib/etcd": self.work / name}
            self.publish(container.network, name)
            daemons[name] = self.start(name, container.argv(*shlex.split(service["command"])))

        def healthy(name):
            form, *command = services[name]["healthcheck"]["test"]
            self.assertEqual(form, "CMD")
            return running[name].attempt(*command)

        for name, daemon in daemons.items():
            self.wait(daemon, lambda name=name: healthy(name))
            self.assertNotIn("unrecognized environment variable", daemon.log())
        containers.stop(daemons["etcd1"])
        self.assertFalse(healthy("etcd1"))
        self.wait(daemons["proxy"], lambda: healthy("proxy"))
        containers.stop(daemons["etcd2"])
        self.assertFalse(healthy("etcd3"))
        self.assertFalse(healthy("proxy"))


if __name__ == "__main__":
    containers.main()
