#!/usr/bin/env python3
"""Retakes docs/images/ui.png from a three-member cluster under light load. GATEHOUSE_MEMBER selects the program."""

import os
import shutil

import browser
import ui_test

import cluster


def main() -> None:
    chromium = browser.find()
    from playwright.sync_api import sync_playwright
    flags = [f"--backup-to={ui_test.WORK}"]
    with cluster.EtcdCluster(3, kind=cluster.OURS, flags=flags) as members, sync_playwright() as playwright:
        port = ui_test.port_of(members.members[0])
        arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
        page = browser.Page(playwright.chromium.launch(executable_path=chromium, args=arguments), port).page
        for number in range(600):
            ui_test.put(port, f"/config/{number}", "x" * 256)
            page.wait_for_timeout(20)
        height = page.locator("section:has(#events)").bounding_box()["y"]
        page.screenshot(path=cluster.ROOT / "docs/images/ui.png", full_page=True,
                        clip={"x": 0, "y": 0, "width": page.viewport_size["width"], "height": height})
    shutil.rmtree(ui_test.WORK)


if __name__ == "__main__":
    main()
