#!/usr/bin/env tests/python
"""No alert fires on the cluster of docs/production.md in ten minutes of ordinary work. Disabling authentication then raises one.

    production_test.py [--proxy PROGRAM]
"""

import concurrent.futures
import itertools
import json
import pathlib
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Callable

from tests.e2e import support
from tests.e2e.auth_support import etcd_grpc, grpc
from tests.e2e.setup_test import HOSTS, MEMBER, SetupCase
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import message, one

HERE = pathlib.Path(__file__).resolve().parent
# Rules that wait for ten minutes first need a few scrapes.
DURATION_S = 660


class Production(SetupCase):
    def start_prometheus(self) -> None:
        programs = subprocess.check_output([HERE / "unpack"], text=True).strip()
        config = self.home / HOSTS[0] / "gatehouse/prometheus.yml"
        config.write_text(f"{config.read_text()}rule_files: ['{cluster.ROOT}/dashboards/prometheus/*.rules.yml']\n")
        self.port = cluster.free_port()
        self.daemon(f"{programs}/prometheus", f"--config.file={config}", "--storage.tsdb.path=data",
                    f"--web.listen-address=127.0.0.1:{self.port}", name="prometheus")

    def series(self, query: str) -> list[dict[str, str]]:
        status, body = cluster.http_get(self.port, f"/api/v1/query?query={urllib.parse.quote(query)}", 20)
        self.assertEqual(status, 200, body)
        return [each["metric"] for each in json.loads(body)["data"]["result"]]

    def application(self, host: str) -> etcd_grpc.Client:
        files = [(self.home / "cluster/pki" / name).read_bytes() for name in ("ca.crt", "client-app.key", "client-app.crt")]
        client = etcd_grpc.Client(f"{host}:23790")
        client.channel = grpc.secure_channel(f"{host}:23790", grpc.ssl_channel_credentials(*files), [("grpc.enable_http_proxy", 0)])
        self.addCleanup(client.close)
        return client

    def repeat(self, host: str, work: Callable[[etcd_grpc.Client, int], None]) -> None:
        client = self.application(host)
        for turn in itertools.takewhile(lambda _: not self.done.wait(1), itertools.count()):
            if turn % 20 == 0:
                login = client.call("/etcdserverpb.Auth/Authenticate", message(f1="app", f2="pw"))
                client.metadata = [("token", one(login.fields, 2).decode())]
            work(client, turn)

    def hold(self, client: etcd_grpc.Client, turn: int) -> None:
        """Waits for a lock or an election, and holds it for longer than the other worker pauses."""
        lease = client.grant(60)
        client.call("/v3lockpb.Lock/Lock" if turn % 2 else "/v3electionpb.Election/Campaign", message(f1="/app/turn", f2=lease))
        time.sleep(2)
        client.call(etcd_grpc.REVOKE, message(f1=lease))

    def read_and_write(self, client: etcd_grpc.Client, turn: int) -> None:
        """Attracts automatic mirrors: the role proxy may read /skydns/, and those of /app/ borrow a token or are denied."""
        key = f"/{'app' if turn // 10 % 2 else 'skydns'}/{id(client)}-{turn // 10}/key"
        watches = [client.watch() for _ in range(4)]
        for watch in watches:
            watch.create(key)
        client.put(key, "{}")
        for _ in range(30):
            self.assertEqual(client.value(key), b"{}")
        for watch in watches:
            watch.events(1)
            watch.stream.half_close()
            watch.close()

    def test_alerts(self) -> None:
        self.bundles()
        for host in HOSTS:
            self.install(host)
            self.daemon(MEMBER, environment=self.settings("member", host), name="member")
        proxies = [self.serving(self.home / "bin/gatehouse-proxy", *(["--mirror-borrow-for-watches"] if host == HOSTS[0] else []),
                                environment=self.settings("proxy", host)) for host in HOSTS]
        self.sh("""gatehouse-setup --init cluster; gatehousectl cert issue client app --dir cluster/pki; PATH=cluster:$PATH
            ctl role add app; ctl role grant-permission app readwrite --prefix /; ctl user add app:pw; ctl user grant-role app app""")
        self.start_prometheus()

        self.done = threading.Event()
        jobs = [(HOSTS[0], self.read_and_write), (HOSTS[1], self.read_and_write), (HOSTS[1], self.hold), (HOSTS[2], self.hold)]
        with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
            workers = [pool.submit(self.repeat, *job) for job in jobs]
            try:
                concurrent.futures.wait(workers, DURATION_S, concurrent.futures.FIRST_EXCEPTION)
            finally:
                self.done.set()
        for worker in workers:
            worker.result()

        self.assertEqual(len(self.series("up == 1")), 2 * len(HOSTS))
        for evidence in ('grpc_server_handling_seconds_sum{job="etcd",grpc_method="Lock"} > 10',
                         'gatehouse_proxy_mirrors_dropped_total{reason="denied"} > 10',
                         'gatehouse_proxy_mirrors_dropped_total{reason="idle"} > 10'):
            self.assertTrue(self.series(evidence), evidence)
        self.assertNotIn("/app/", proxies[0].log())
        self.assertEqual(self.series('count_over_time(ALERTS{alertstate="firing"}[1h])'), [])
        self.assertEqual(self.series("time() - ALERTS_FOR_STATE > 480"), [], "these would fire in a longer run")

        self.sh("cluster/ctl auth disable")
        wait_for(lambda: self.series('ALERTS{alertname="GatehouseAuthenticationDisabled",alertstate="firing"}'), "the alert", 90)


if __name__ == "__main__":
    support.main()
