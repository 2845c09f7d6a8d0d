#!/usr/bin/env tests/python
"""Retakes docs/images/ui*.png from a proxy in front of three members under light load.

Needs pngquant. The arguments are those of ui_case.py.
"""

import json
import subprocess

from tests.e2e.support import RestWatch
from tests.lib import cluster
from tests.lib.etcd_rest import b64
from tests.ui import browser
from tests.ui.ui_case import UiCase, main, post, put

SERVICES = {"api": "hhhhhhff", "cache": "hhh", "db": "hhh", "mail": "ff", "search": "hhhh", "web": "hhhhhhhhhhhd"}  # the instances' states


def save(page: browser.Page, name: str, last: str) -> None:
    """Saves the page down to the section that contains `last`."""
    box = page.page.locator(f"section:has({last})").bounding_box()
    path = cluster.ROOT / f"docs/images/{name}.png"
    page.page.screenshot(path=path, full_page=True,
                         clip={"x": 0, "y": 0, "width": page.page.viewport_size["width"], "height": box["y"] + box["height"] + 15})
    subprocess.run(["pngquant", "--nofs", "--force", "--output", path, path], check=True)  # the archive includes the manual


class Screenshots(UiCase):
    def test_retake(self) -> None:
        members = self.members(3, f"--backup-to={self.scratch()}")
        port = self.proxy_for(members).port
        for service, states in SERVICES.items():
            for number in range(1, states.count("h") + 1):
                record = {"host": f"10.0.0.{number}", "tags": ["fra" if number < 4 else "ams"]}
                put(port, f"/skydns/local/cluster/{service}/host{number}", json.dumps(record))
        put(port, "/config/color", "blue")
        for _ in range(60):
            self.addCleanup(RestWatch(port, "/config/color").close)
        page = self.open(port)
        for number in range(400):
            put(port, f"/config/{('features', 'routes', 'tenants')[number % 7 % 3]}/{number}", "x" * 256)
            for _ in range(10):
                post(port, "/v3/kv/range", {"key": b64("/config/color"), "serializable": True})
            page.page.wait_for_timeout(10)
        page.wait_for_part("#verdict.good", "services healthy")
        save(page, "ui", "#calls")

        for service, states in SERVICES.items():
            for number, state in enumerate(states, 1):
                path, host, tags = f"local/cluster/{service}/host{number}", f"10.0.0.{number}", ["fra" if number < 4 else "ams"]
                if state != "h":
                    put(port, f"/skydns-status/{path}", json.dumps({"address": host, "tags": tags, "state": "failing" if state == "f" else "drained"}))
        lost = {f"local/cluster/{service}/host13": {"address": "10.0.0.13"} for service in ("queue", "search")}
        put(port, "/skydns-hosts/lost/host13@1", json.dumps({"host_name": "host13", "retention": 60, "instances": lost}))
        page.wait_for_part("#banners", "host13")
        page.go("services")
        page.wait_for_part("#groups", "queue")
        save(page, "ui-services", "#groups")

        revisions = [put(port, "/config/database", json.dumps({"host": "db.cluster.local", "pool": {"size": size, "idle": "30s"}})) for size in (16, 64)]
        for prefix in ("/skydns-status/", "/skydns-hosts/"):
            post(port, "/v3/kv/deleterange", {"key": b64(prefix), "range_end": b64(prefix[:-1] + "0")})
        page = self.open(port, "/ui/keys?prefix=/config/&key=/config/database")
        page.page.select_option("#compare", revisions[0])
        page.wait_for_part("#key-status", " of ")
        save(page, "ui-keys", "#value")


if __name__ == "__main__":
    main()
