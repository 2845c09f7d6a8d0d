#!/usr/bin/env tests/python
"""The page with 10,000 service instances and with a million keys."""

import itertools
import json
import time
from collections.abc import Iterable, Iterator

from tests.lib.etcd_rest import b64
from tests.ui.ui_case import HOSTILE, UiCase, enable_auth, main, port_of, post

BATCH = 5000
ODD = "<b>%2F#+&\r\n"


def instances() -> Iterator[tuple[str, str]]:
    """200 services, each on 50 of 250 hosts."""
    for service, number in itertools.product(range(200), range(50)):
        host = service % 5 * 50 + number
        path = f"local/cluster/{ODD if service == 199 else f'app{service}'}/host{host}"
        state = "failing" if service == 150 or (service == 199 and number < 2) else "drained" if (service, number) == (199, 2) else ""
        if state:
            yield f"/skydns-status/{path}", json.dumps({"address": f"10.0.0.{host}:80", "state": state, "reason": f"HTTP 503\r\n{HOSTILE}"})
        else:
            yield f"/skydns/{path}", json.dumps({"host": f"10.0.0.{host}", "port": 80, "tags": ["eu", f"v{number % 2}"]})


class Scale(UiCase):
    def filled_member(self, pairs: Iterable[tuple[str, str]]) -> int:
        port = port_of(self.members(1, f"--max-txn-ops={BATCH}").members[0])
        puts = ({"request_put": {"key": b64(key), "value": b64(value)}} for key, value in pairs)
        while batch := list(itertools.islice(puts, BATCH)):
            self.assertTrue(post(port, "/v3/kv/txn", {"success": batch}))
        return port

    def test_ten_thousand_instances(self) -> None:
        port = self.filled_member(instances())
        began = time.monotonic()
        page = self.open(port, "/ui/services")
        page.wait_for_text("#service-count", "200")
        print(f"10,000 instances were shown in {time.monotonic() - began:.1f} s")
        self.assertEqual(["".join(each.split()) for each in page.texts("#services dd")], ["200", "250", "9947", "52", "1", "0"])
        odd = r"<b>%2F#+&\u{d}\u{a}.cluster.local"
        self.assertEqual(page.texts("#groups td")[:14], ["app150.cluster.local", "failing", "0", "50", "0", "0", "–",
                                                         odd, "degraded", "47", "2", "1", "0", "eu, v0, v1"])
        self.keep_screenshot(page, "many-services")
        page.page.click("#more-groups")
        self.assertEqual(len(page.texts("#groups tr")), 200)
        page.page.fill("#filter", "%2f healthy")
        self.assertEqual(page.texts("#groups td")[:5], [odd, "degraded", "47", "2", "1"], "a filter hides no failure")
        for key in ("Tab", "Enter"):
            page.page.keyboard.press(key)
        page.wait_for_text(":focus", f"Service {odd}")
        page.page.reload()
        page.wait_for_text("#healthy-count", "47")
        self.assertEqual(page.texts("#instances td")[:8],
                         ["host200", "failing", f"host200.{odd}", "10.0.0.200", "10.0.0.200:80", "–", "–", f"HTTP 503\r\n{HOSTILE}"])
        self.keep_screenshot(page, "one-service")
        page.page.click("#by-host")
        self.assertEqual(page.texts("#hosts td")[:6], ["10.0.0.0", "failing", "10.0.0.0", "–", "–", "39 of 40"])
        self.keep_screenshot(page, "hosts")
        page.page.click("#hosts a")
        self.assertEqual((len(page.texts("#instances tr")), page.errors), (40, []))

        enable_auth(port, {"/skydns/": "READ"})
        page.sign_in("app", "pw")
        page.go("services")
        page.wait_for_text("#failing-count", "unknown")
        self.assertEqual(set(page.texts("#groups .pill")), {"available"})

    def test_five_thousand_clones(self) -> None:
        def records() -> Iterator[tuple[str, str]]:
            for n in range(5000):
                address, path = f"10.0.{n // 250}.{n % 250}", f"local/cluster/web/debian-{n}"
                yield f"/skydns-hosts/known/web:debian@{n}", json.dumps(
                    {"host_name": "debian", "retention": 60, "group": "web", "address": address, "instances": {path: {"address": f"{address}:80"}}})
                if n != 4999:
                    yield f"/skydns-hosts/alive/web:debian@{n}", ""
                    yield f"/skydns/{path}", json.dumps({"host": address, "port": 80})

        port = self.filled_member(records())
        began = time.monotonic()
        page = self.open(port, "/ui/services?by=host")
        page.wait_for_text("#lost-count", "1")
        print(f"5,000 hosts were shown in {time.monotonic() - began:.1f} s")
        self.assertEqual(page.text("#host-count").split(), ["5", "000"])
        page.wait_for_part("#services-note", "refreshed every 15 s")
        self.keep_screenshot(page, "large-fleet")
        page.page.click("#more-hosts")
        self.assertEqual(page.texts("#hosts .mono"), ["10.0.19.249", *(f"10.0.0.{n}" for n in range(199))])
        page.page.fill("#filter", "10.0.17.123")
        page.page.click("#hosts a")
        self.assertEqual((page.texts("#instances td:first-child"), page.errors), (["debian-4373"], []))

    def test_a_million_keys(self) -> None:
        keys = itertools.chain((f"/flat/{n:06}" for n in range(400_000)), (f"/tree/{n // 4000:03}/{n}" for n in range(600_000)))
        page = self.open(self.filled_member((key, "v") for key in keys), "/ui/keys?prefix=/")

        def listing() -> list[str]:
            page.wait_for_part("#key-status", " of ")
            return [" ".join(each.split()) for each in page.texts("#key-status, #key-list li")]

        self.assertEqual(listing(), ["1 000 000 of 1 000 000 keys", "flat/ 400 000 keys", "tree/ 600 000 keys"])
        self.assertLessEqual(sum("/kv/range" in url for url in page.requests), 6)
        began = time.monotonic()
        page.page.click("#key-list li:last-child")
        while listing() and page.page.is_visible("#more"):
            page.page.click("#more")
        print(f"150 folders of 4,000 keys were listed in {time.monotonic() - began:.1f} s")
        self.assertEqual(listing()[1:], [f"{n:03}/ 4 000 keys" for n in range(150)])
        self.keep_screenshot(page, "many-keys")
        page.page.click("#crumbs a:text-is('/')")
        page.page.click("#key-list li:first-child")
        self.assertEqual(listing(), ["100 of 400 000 keys", *(f"{n:06}" for n in range(100))])
        self.assertEqual(page.errors, [])


if __name__ == "__main__":
    main()
