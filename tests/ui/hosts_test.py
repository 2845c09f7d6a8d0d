#!/usr/bin/env tests/python
"""The list of hosts in the Services view."""

import json
import socket

from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import request
from tests.ui import browser
from tests.ui.ui_case import HOSTILE, UiCase, enable_auth, main, port_of, post, put


def rows(page: browser.Page) -> list[list[str]]:
    """Without the time and the reason."""
    return [row[:-2] for row in page.page.evaluate(
        "[...document.querySelectorAll('#hosts tr')].map(row => [...row.cells].map(cell => cell.textContent))")]


def put_host(port: int, host_id: str, alive: bool = True, **record: object) -> None:
    put(port, f"/skydns-hosts/known/{host_id}", json.dumps({"retention": 3600, **record}))
    if alive:
        put(port, f"/skydns-hosts/alive/{host_id}")


class Hosts(UiCase):
    maxDiff = None

    def test_clones_and_a_host_without_services(self) -> None:
        members = self.members()
        port, name = port_of(members.members[0]), socket.gethostname()
        proxies = [self.proxy_for(members, f"--services-group={group}", f"--services-address=127.0.0.{n}", "--services-ttl=5s")
                   for n, group in enumerate(("shop", "shop", "shop", "batch", "batch"), 1)]
        for proxy in proxies[:3]:
            self.assertTrue(post(proxy.port, "/local/services", {"name": "web", "port": 80, "check": "none"}))
        put(port, "/skydns/local/cluster/db/manual", '{"host": "fd00::1", "port": 5432}')
        page = self.open(port, "/ui/services?by=host")
        page.wait_for_text("#healthy-count", "4")
        page.wait_for_text("#host-count", "6")
        self.assertEqual(request(proxies[1], "PUT", "/local/host/drain").status, 200)
        proxies[4].kill()
        release = page.text("#release")
        expected = [[name, "lost", "127.0.0.5", "batch", release, "–", "–"],
                    [name, "drained", "127.0.0.2", "shop", release, "0 of 1", "web.cluster.local (drained)"],
                    [name, "healthy", "127.0.0.1", "shop", release, "1 of 1", "web.cluster.local"],
                    [name, "healthy", "127.0.0.3", "shop", release, "1 of 1", "web.cluster.local"],
                    [name, "healthy", "127.0.0.4", "batch", release, "–", "–"],
                    ["fd00::1", "healthy", "fd00::1", "–", "–", "1 of 1", "db.cluster.local"]]
        wait_for(lambda: sorted(rows(page)) == sorted(expected), "the six hosts")
        self.assertEqual(rows(page)[:2], expected[:2])
        self.assertEqual(page.texts("#hosts td:nth-child(9)")[:3], ["It stopped renewing its lease", "drained by an operator", "–"])
        self.assertRegex(page.texts("#hosts td:nth-child(8)")[1], r"\d\d:\d\d:\d\d")
        for scheme in ("dark", "light"):
            page.page.emulate_media(color_scheme=scheme)
            self.keep_screenshot(page, f"fleet-{scheme}")
        page.page.fill("#filter", "BATCH healthy")
        self.assertEqual((rows(page), page.text("#filter-note")), ([expected[4]], "1 of 6 hosts match"))
        page.page.fill("#filter", "shop")
        page.page.click("#hosts a")
        page.page.reload()
        page.wait_for_text("#host-count", "1")
        self.assertEqual((rows(page), page.texts("#instances td:nth-child(5)"), page.errors), ([expected[1]], ["127.0.0.2:80"], []))
        self.keep_screenshot(page, "one-host")
        for wanted, count in ((name, "5"), ("127.0.0.4", "1")):
            page.page.goto(f"{page.origin}/ui/services?host={wanted}")
            page.wait_for_text("#host-count", count)

    def test_an_old_record_a_reused_address_and_a_restricted_user(self) -> None:
        port = port_of(self.members().members[0])
        for service in ("web", "db"):  # as 0.3.0 writes them
            put_host(port, service, alive=service == "web", host_name="h", instances={f"local/cluster/{service}/h": {"address": "10.0.0.1:80"}})
        put(port, "/skydns/local/cluster/web/h", '{"host": "10.0.0.1", "port": 80}')
        page = self.open(port, "/ui/services?by=host")
        page.wait_for_text("#host-count", "2")
        self.assertEqual(rows(page), [["h", "lost", "10.0.0.1", "–", "–", "0 of 1", "db.cluster.local (lost)"],
                                      ["h", "healthy", "10.0.0.1", "–", "–", "1 of 1", "web.cluster.local"]])
        enable_auth(port, {"/skydns/": "READ"})
        page.wait_for_text("#host-count", "–")
        self.assertEqual(rows(page), [])
        page.sign_in("app", "pw")
        page.wait_for_part("#services-warning", "/skydns-hosts/")
        self.assertEqual(rows(page), [["10.0.0.1", "available", "10.0.0.1", "–", "–", "1", "web.cluster.local"]])

    def test_records_stay_text(self) -> None:
        port = port_of(self.members().members[0])
        odd = f"{HOSTILE}&address=#\u202e{'x' * 300}"
        put_host(port, f"{HOSTILE.replace('/', '')}:odd", host_name=odd, address=odd, group=odd, release=odd, instances={"__proto__/a": {}})
        put_host(port, "constructor:types", host_name=None, address=[], group="constructor", release={}, instances=7)
        page = self.open(port, "/ui/services?by=host")
        page.wait_for_text("#host-count", "2")
        shown = odd.replace("\u202e", r"\u{202e}")
        self.assertEqual(rows(page), [[shown, "failing", shown, HOSTILE.replace("/", ""), shown, "0 of 1", "__proto__ (unregistered)"],
                                      ["(none)", "healthy", "–", "constructor", "–", "–", "–"]])
        page.page.click("#hosts a")
        self.assertEqual(page.texts("#instances td:first-child"), ["a"])
        self.assertEqual((page.overflowing_on_a_phone(), page.texts("main img, main script"), page.errors), ([], [], []))


if __name__ == "__main__":
    main()
