"""All three members lose power at once, while clients write."""

import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random

from tests.guest.installation import CTL, INSTALL, purge, start_local_cluster
from tests.guest.machine import TIMEOUT_S, Guest
from tests.lib import cluster, seeds

ROUNDS, WRITERS = 3, 6
PORTS = (2379, 12379, 22379)


def value_of(key: str) -> str:
    """Keys and values are in Base64, as on the wire."""
    generator = random.Random(key)
    return base64.b64encode(generator.randbytes(generator.randint(1, 6000))).decode()


def write(port: int, prefix: str, acknowledged: dict[str, int]) -> None:
    """Records the revision of each acknowledged key until the connection breaks."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        for number in itertools.count():
            key = base64.b64encode(f"{prefix}/{number}".encode()).decode()
            connection.request("POST", "/v3/kv/put", json.dumps({"key": key, "value": value_of(key)}))
            response = connection.getresponse()
            body = response.read()
            if response.status == 200:
                acknowledged[key] = int(json.loads(body)["header"]["revision"])


def cut_under_load(guest: Guest, prefix: str, writes: int, acknowledged: dict[str, int]) -> None:
    port, goal = guest.reach(23790), len(acknowledged) + writes
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write, port, f"{prefix}/{writer}", acknowledged) for writer in range(WRITERS)]
        try:
            cluster.wait_for(lambda: len(acknowledged) >= goal, f"{writes} writes", TIMEOUT_S)
            guest.run(f"mkdir -p /srv{prefix}; echo written >/srv{prefix}/unsynced")
            assert not any(writer.done() for writer in writers), "a client was disconnected before the power cut"
        finally:
            guest.cut_power()
    for writer in writers:
        writer.result()


def power_cuts(guest: Guest) -> None:
    generator = random.Random(seeds.announce())
    guest.run(INSTALL)
    start_local_cluster(guest)
    guest.run("sync")
    acknowledged: dict[str, int] = {}
    for number in range(ROUNDS):
        cut_under_load(guest, f"/power/{number}", generator.randint(200, 600), acknowledged)
        guest.power_on()
        copies = []
        for port in PORTS:
            guest.wait_for(f"curl -fsS http://127.0.0.1:{port}/readyz")
            copies.append(json.loads(guest.run(f"{CTL} --endpoints=127.0.0.1:{port} get --prefix /power/ -w json"))["kvs"])
        assert all(copy == copies[0] for copy in copies), "the members differ"
        assert all(row["value"] == value_of(row["key"]) for row in copies[0]), "a value is damaged"
        lost = acknowledged.items() - {(row["key"], row["mod_revision"]) for row in copies[0]}
        assert not lost, f"acknowledged writes were lost: {lost}"
        guest.expect(f"{CTL} alarm list", "")
        # The autopilot would hide a damaged member by replacing it.
        guest.expect("find /var/lib/gatehouse -name db | wc -l", "3")
        guest.wait_for("curl -fsS http://127.0.0.1:23790/readyz")
        print(f"  all {len(acknowledged)} acknowledged writes are on every member", flush=True)
    assert int(guest.run("find /srv -name unsynced ! -empty | wc -l")) < ROUNDS, "the power cuts did not lose unsynced data"
    purge(guest)
