#!/usr/bin/env tests/python
"""Chromium's EventSource, which reconnects by itself, sees every event once or a compaction.

    event_source_test.py [--proxy PROGRAM] [TEST]
"""

import os

from tests.e2e import support
from tests.e2e.watch_faults import PREFIX, Seen, WatchFaults
from tests.ui import browser

WATCH = """urls => {
  window.clients = urls.map(url => {
    const seen = {url, started: false, items: [], errors: 0};
    const open = revision => {
      const source = new EventSource(`${url}&start_revision=${revision}`);
      source.onerror = () => seen.errors++;
      source.onmessage = message => {
        seen.started = true;
        for (const {kv} of JSON.parse(message.data).result.events ?? []) seen.items.push([+kv.mod_revision, kv.key, kv.value ?? null]);
      };
      source.addEventListener("canceled", message => {
        const compacted = +JSON.parse(message.data).result.compact_revision;
        if (!compacted) return;
        source.close();
        seen.items.push(compacted);
        open(compacted);
      });
    };
    open(0);
    return seen;
  });
}"""


class EventSource(WatchFaults):
    def setUp(self) -> None:
        super().setUp()
        from playwright.sync_api import sync_playwright

        chromium = self.enterContext(sync_playwright()).chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox"] if os.geteuid() == 0 else [])
        self.addCleanup(chromium.close)
        self.deploy(1, "--cors=*")
        self.page = chromium.new_page()
        self.page.goto(f"http://{self.etcd.endpoints[0]}/version")  # the relays are other origins
        self.urls = [f"http://{relay.endpoint}/v3/watch?key={PREFIX}&prefix&encoding=text" for relay in self.relays]

    def clients(self) -> list[Seen]:
        self.page.wait_for_timeout(100)  # limits the cost of polling
        return [Seen(each["url"], PREFIX, each["started"], [item if isinstance(item, int) else tuple(item) for item in each["items"]])
                for each in self.page.evaluate("clients")]

    def test_faults_and_an_outage(self) -> None:
        self.page.evaluate(WATCH, [url + option for url in self.urls for option in ("", "&progress_notify")])
        self.run_faults(self.clients, int(os.environ.get("GATEHOUSE_ROUNDS", "1")))
        self.page.evaluate("clients.forEach(seen => seen.errors = 0)")
        self.etcd.members[0].kill()
        support.wait_for(lambda: self.clients() and self.page.evaluate("clients.slice(0, 4).every(seen => seen.errors >= 3)"),
                         "the clients of the member and the forwarding proxy to fail to reconnect", 60)
        self.etcd.members[0].start()
        self.write()
        self.catch_up(self.clients)

    def test_another_origin_can_resume_with_fetch(self) -> None:
        script = """async url => (await fetch(url, {headers: {"Last-Event-ID": "5"}})).headers.get("x-gatehouse-next-revision")"""
        for url in self.urls:
            self.assertEqual(self.page.evaluate(script, f"{url}&timeout=50ms"), "6")


if __name__ == "__main__":
    CHROMIUM = browser.find()
    support.main()
