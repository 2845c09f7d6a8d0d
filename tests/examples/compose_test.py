#!/usr/bin/env tests/python
"""examples/docker-compose.yml starts a cluster of three members and a proxy.

Docker is not used. Each service gets a loopback address of its own, as it gets a host name of its own from Docker, and a
directory in place of its volume."""

import random
import re
import shlex
import sys

from tests.examples import support

import yaml


def read(ports):
    file = yaml.safe_load((support.EXAMPLES / "docker-compose.yml").read_text(encoding="utf-8"))
    hosts = {name: f"127.{random.randrange(1, 255)}.{random.randrange(256)}.{random.randrange(1, 255)}"
             for name in file["services"]}
    published = {inside: outside for service in file["services"].values()
                 for outside, inside in [mapping.split(":")[-2:] for mapping in service.get("ports", [])]}
    services = []
    for name, service in file["services"].items():
        unknown = set(service) - {"image", "build", "command", "restart", "volumes", "environment", "depends_on", "ports",
                                  "healthcheck"}  # tests/packages/compose_test.py runs the health checks
        if unknown:
            raise AssertionError(f"this test does not know what {unknown} of {name} would do")

        def here(text, name=name):
            for inside in published:  # what is published is reached on the host's own loopback address
                text = text.replace(f"0.0.0.0:{inside}", f"127.0.0.1:{inside}")
            text = text.replace("0.0.0.0", hosts[name])
            text = re.sub(r"\b(%s)(?=:\d)" % "|".join(hosts), lambda match: hosts[match[1]], text)
            return support.replace_ports(text, ports)
        services.append(support.Service(name, [here(word) for word in shlex.split(service["command"])],
                                        {key: here(value) for key, value in service.get("environment", {}).items()}))
        check_volumes(name, service, file)
    return services


def check_volumes(name, service, file):
    data = service.get("environment", {}).get("ETCD_DATA_DIR")
    mounted = dict(volume.split(":") for volume in service.get("volumes", []))
    if data is not None and data not in mounted.values():
        raise AssertionError(f"the data of {name} are in {data}, which is no volume")
    for volume in mounted:
        if volume not in file["volumes"]:
            raise AssertionError(f"the volume {volume} of {name} is not declared")


sys.exit(support.main(__doc__, read))
