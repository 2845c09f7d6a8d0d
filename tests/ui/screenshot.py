#!/usr/bin/env tests/python
"""Retakes docs/images/ui*.png from a three-member cluster under light load. The arguments are those of ui_case.py."""

import json

from tests.lib import cluster
from tests.ui import browser
from tests.ui.ui_case import UiCase, main, port_of, put

SERVICES = {"api": "hhhhhhff", "cache": "hhh", "db": "hhh", "mail": "ff", "search": "hhhh", "web": "hhhhhhhhhhhd"}  # the instances' states


def save(page: browser.Page, name: str, last: str) -> None:
    """Saves the page down to the section that contains `last`."""
    box = page.page.locator(f"section:has({last})").bounding_box()
    page.page.screenshot(path=cluster.ROOT / f"docs/images/{name}.png", full_page=True,
                         clip={"x": 0, "y": 0, "width": page.page.viewport_size["width"], "height": box["y"] + box["height"] + 15})


class Screenshots(UiCase):
    def test_retake(self) -> None:
        port = port_of(self.members(3, f"--backup-to={self.scratch()}").members[0])
        page = self.open(port)
        for number in range(400):
            put(port, f"/config/{('features', 'routes', 'tenants')[number % 7 % 3]}/{number}", "x" * 256)
            page.page.wait_for_timeout(20)
        save(page, "ui", "#latencies")

        for service, states in SERVICES.items():
            for number, state in enumerate(states, 1):
                path, host, tags = f"local/cluster/{service}/host{number}", f"10.0.0.{number}", ["fra" if number < 4 else "ams"]
                if state == "h":
                    put(port, f"/skydns/{path}", json.dumps({"host": host, "tags": tags}))
                else:
                    put(port, f"/skydns-status/{path}", json.dumps({"address": host, "tags": tags, "state": "failing" if state == "f" else "drained"}))
        lost = {f"local/cluster/{service}/host13": {"address": "10.0.0.13"} for service in ("queue", "search")}
        put(port, "/skydns-hosts/lost/host13@1", json.dumps({"host_name": "host13", "retention": 60, "instances": lost}))
        page.wait_for_part("#banners", "host13")
        page.go("services")
        page.wait_for_part("#groups", "web")
        save(page, "ui-services", "#groups")
        put(port, "/skydns-hosts/lost/host13@1", "")

        revisions = [put(port, "/config/database", json.dumps({"host": "db.cluster.local", "pool": {"size": size, "idle": "30s"}})) for size in (16, 64)]
        page = self.open(port, "/ui/keys?prefix=/config/&key=/config/database")
        page.page.select_option("#compare", revisions[0])
        page.wait_for_part("#key-status", " of ")
        save(page, "ui-keys", "#value")


if __name__ == "__main__":
    main()
