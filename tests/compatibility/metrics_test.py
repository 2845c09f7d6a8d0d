#!/usr/bin/env tests/python
"""Every metric of the previous release keeps its name, type, label names and buckets.

A scrape omits families that have no series yet, so the metrics registered in the two source trees are compared as well.
"""

import collections
import re
import sys

import references

from tests.compatibility import accepted, differences, recording, reference_pages, support
from tests.compatibility.deployment import deployed, port_of, scrape
from tests.lib import cluster

# These appear only if a member started before its peers were listening. The comparison of the sources covers them.
INCIDENTAL = r"etcd_network_(peer_(sent|received)_failures|disconnected_peers)_total"


def registered(page: str) -> dict[str, str]:
    found = {f"registered {program} {name}": f"{kind}({', '.join(sorted(labels.split(', ')))})"
             for heading, (names, kind, labels, *_) in reference_pages.rows(page, 3)
             for name in names.split(", ") for program in heading.lower().split(" and ")}
    assert found, f"no metrics in:\n{page}"
    return found


def families(program: str, page: str) -> dict[str, str]:
    traits: dict[str, set[str]] = collections.defaultdict(set)
    for name, kind, samples in re.findall(r"(?m)^# TYPE (\w+) (\w+)\n((?:\w.*\n)+)", page):
        labels = re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', samples)
        traits[name] |= {f"type={kind}", *(f"le={value}" if label == "le" else label for label, value in labels)}
    assert traits, f"no metrics in:\n{page}"
    return {f"scraped {program} {name}": " ".join(sorted(each)) for name, each in traits.items() if not re.fullmatch(INCIDENTAL, name)}


def scraped(programs: support.Programs) -> dict[str, str]:
    with deployed(programs, 3, "--metrics=extensive") as servers:
        for endpoint in [*servers.endpoints, servers.proxy.endpoint]:
            for command in ("put a 1", "get a", "get a --consistency=s", "lease grant 600", "lock b true", "endpoint hashkv"):
                servers.ctl(*command.split(), endpoint=endpoint)
            assert cluster.http_get(port_of(endpoint), "/v3/key?key=a")[0] == 200
        servers.ctl("compaction", "--physical", 2)
        servers.ctl("defrag")
        cluster.wait_for(lambda: "peer_round_trip_time_seconds_count" in scrape(servers.members[0].health_port), "a probe of a peer")
        return (families("member", "".join(scrape(member.health_port) for member in servers.members))
                | families("proxy", scrape(servers.proxy.port, "/proxy/metrics")))


def main() -> int:
    current = support.argument_parser(__doc__).parse_args().current
    after = registered("\n".join(references.metrics_page())) | scraped(current)
    return differences.judge(differences.between(recording.read("metrics"), after), accepted.METRICS)


if __name__ == "__main__":
    sys.exit(main())
