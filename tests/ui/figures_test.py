#!/usr/bin/env tests/python
"""The page's figures under a known load and under none, compared with etcd's own metrics."""

import re
import threading
import time

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.ui.ui_case import UiCase, main, port_of, post, put

UNITS = {"B": 1, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}
WATCHERS = "etcd_debugging_mvcc_watcher_total"


def numbers_in(text):
    return [int(re.sub(r"\D", "", each)) for each in re.findall(r"\d[\d\s]*", text)]


def sizes_in(text):
    return [float(number) * UNITS[unit] for number, unit in re.findall(r"(-?[\d.]+) (\w*B)", text)]


class Figures(UiCase):
    def setUp(self):
        self.etcd = self.enterContext(cluster.EtcdCluster(1, kind=cluster.ETCD_37, flags=["--metrics=extensive", "--unsafe-no-fsync"]))
        self.port = port_of(self.etcd.members[0])

    def counted(self, name, **labels):
        return support.total(support.metrics(self.port, "/metrics"), name, **labels)

    def cost_of(self, port, request, count):
        """The calls for reads, and the bytes, with which etcd has served these requests."""
        def now():
            calls = sum(self.counted("grpc_server_started_total", grpc_method=method) for method in ("Range", "Txn", "Watch", "MemberList"))
            return calls, self.counted("etcd_network_client_grpc_sent_bytes_total")

        before = now()
        for _ in range(count):
            self.assertTrue(post(port, "/v3/kv/range", request))
        return [after - earlier for after, earlier in zip(now(), before, strict=True)]

    def compare_savings(self, proxy, request, count):
        """Returns the percentage of calls that the page says were saved."""
        direct_calls, direct_bytes = self.cost_of(self.port, request, count)
        calls, sent = self.cost_of(proxy.port, request, count)
        page = self.open(proxy.port)
        page.wait_for_part("#saved-reads-note", "reads for")
        self.assertEqual(numbers_in(page.text("#saved-reads-note"))[0], count)
        # A mirror makes one more call in each second until the page is read.
        percent = float(page.text("#saved-reads").replace("costs ", "-").split()[0])
        self.assertAlmostEqual(percent, 100 * (1 - calls / direct_calls), delta=3)
        saved_bytes = sum(sizes_in(page.text("#saved-bytes").replace("costs ", "-")))
        self.assertAlmostEqual(saved_bytes, direct_bytes - sent, delta=0.05 * direct_bytes)
        return percent

    def test_no_load(self):
        put(self.port, "/skydns/local/cluster/web/a", '{"host":"10.0.0.1"}')
        for flags, watches in (((), 0), (("--mirror=/skydns/",), 1)):
            proxy = self.proxy_for(self.etcd, *flags)
            page = self.open(proxy.port, "/ui/services")
            for _ in range(6):
                page.page.wait_for_event("response", lambda response: "/cluster/services" in response.url)
            page.go("cluster")
            self.assertEqual((page.text("#saved-reads"), page.text("#saved-bytes")), ("–", "–"))
            self.assertEqual(numbers_in(page.text("#saved-reads-note"))[0], 0)
            self.assertEqual(numbers_in(page.text("#saved-watches-note")), [0, watches])
            self.assertEqual(self.counted(WATCHERS), watches)
            self.assertEqual([page.text(each) for each in ("#watchers", "#events-rate", "#failed")], [str(watches), "0.0", "0.0"])
            page.close()

    def test_lone_default_reads_save_no_call(self):
        put(self.port, "/app/a", "x" * 1000)
        proxy = self.proxy_for(self.etcd, "--mirror=/app/")
        wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_serving"), "the mirror")
        self.assertLessEqual(self.compare_savings(proxy, {"key": b64("/app/a")}, 1000), 0)

    def test_serializable_reads(self):
        put(self.port, "/app/a", "x" * 1000)
        self.assertGreater(self.compare_savings(self.proxy_for(self.etcd), {"key": b64("/app/a"), "serializable": True}, 2000), 50)

    def test_repeated_lists_save_bytes(self):
        for number in range(50):
            put(self.port, f"/app/{number}", "x" * 1000)
        self.compare_savings(self.proxy_for(self.etcd), {"key": b64("/app/"), "range_end": b64("/app0")}, 500)

    def test_watches(self):
        proxy = self.proxy_for(self.etcd, "--mirror=/unwatched/")
        page = self.open(proxy.port)
        for key in (*["/shared"] * 20, "/alone"):
            self.addCleanup(support.RestWatch(proxy.port, key).close)

        def agrees():
            page.page.wait_for_timeout(100)
            upstream = self.counted(WATCHERS)
            return upstream < 10 and numbers_in(page.text("#saved-watches-note")) == [21, upstream] and page.text("#watchers") == f"{upstream:g}"

        wait_for(agrees, "the page to count etcd's watches")

    def test_rates_and_sizes(self):
        proxy, stop = self.proxy_for(self.etcd), threading.Event()
        self.addCleanup(support.RestWatch(self.port, "/app/", "/app0").close)

        def write():
            for number in range(3000):
                if not stop.wait(0.02):
                    put(proxy.port, f"/app/{number % 100}", "x" * 500)

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        page = self.open(proxy.port)
        page.wait_for_part("#methods", "KV/Put")

        def rates_agree():
            names = {"#calls": "grpc_server_handled_total", "#events-rate": "etcd_debugging_mvcc_events_total"}
            began, before = time.monotonic(), {tile: self.counted(name) for tile, name in names.items()}
            page.page.wait_for_timeout(4000)
            rates = {tile: (self.counted(name) - before[tile]) / (time.monotonic() - began) for tile, name in names.items()}
            return all(abs(float(page.text(tile)) - rate) < 0.1 * rate for tile, rate in rates.items())

        wait_for(rates_agree, "the page's rates to be etcd's", 40)
        stop.set()
        writer.join()
        put_row = page.page.locator("#methods tr", has_text="KV/Put").locator("td").all_text_contents()
        self.assertEqual(put_row[2], "under 5.0 ms")
        page.wait_for_text("#key-count", "100")
        page.wait_for_text("#events-rate", "0.0")
        self.assertEqual(numbers_in(page.text("#revision")), [self.counted("etcd_debugging_mvcc_current_revision")])
        for shown, name in zip(sizes_in(page.text("#database")), ("etcd_mvcc_db_total_size_in_bytes", "etcd_server_quota_backend_bytes"), strict=True):
            self.assertAlmostEqual(shown, self.counted(name), delta=0.05 * shown)
        page.go("usage")
        page.page.click("#du-form .primary")
        page.wait_for_part("#du-note", "100 keys, 50 KiB live at revision")
        self.assertEqual(page.texts("#du td"), ["/app/", "100", "50 KiB", "–", "–"])


if __name__ == "__main__":
    main()
