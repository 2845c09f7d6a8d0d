#!/usr/bin/env tests/python
"""The page at /ui in a real browser, served by members and by a proxy.

    ui_test.py [--member PROGRAM] [--proxy PROGRAM] [--screenshots DIRECTORY] [TEST]
"""

import http.server
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time
import unittest

from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.ui.ui_case import HOSTILE, PROGRAMS, UiCase, main, port_of, post, put

WORK = pathlib.Path(tempfile.mkdtemp(prefix="gatehouse-ui-"))
LEADER_CHANGE_MS = 2000  # what the page promises


def setUpModule():
    Ui.etcd = cluster.EtcdCluster(3, WORK / "members", kind=PROGRAMS["member"], flags=["--metrics=extensive"])
    unittest.addModuleCleanup(Ui.etcd.stop)
    Ui.etcd.start()
    Ui.proxy = cluster.Proxy(Ui.etcd.endpoints, PROGRAMS["proxy"], WORK / "proxy",
                             flags=["--mirror=mirrored/", "--mirror-by-use=false", "--advertise-client-url=http://127.0.0.1:1"])
    unittest.addModuleCleanup(Ui.proxy.stop)
    Ui.proxy.start()


class Ui(UiCase):
    etcd = proxy = None

    def leader_by(self, member):
        """Who leads, as that member has it: a name, None while there is nobody."""
        status = post(port_of(member), "/v3/maintenance/status", {}, 1.0)
        listed = post(port_of(member), "/v3/cluster/member/list", {"linearizable": False}, 1.0)
        names = {each["ID"]: each["name"] for each in (listed or {}).get("members", [])}
        return names.get((status or {}).get("leader"))

    def test_loads_and_fills(self):
        leader = wait_for(lambda: self.leader_by(self.etcd.members[0]), "a leader")
        for role, port in (("member", port_of(self.etcd.members[0])), ("proxy", self.proxy.port)):
            with self.subTest(role):
                page = self.open(port)
                self.assertEqual(page.answer.status, 200)
                self.assertEqual(page.text("#role"), role)
                page.wait_for_text("#leader", leader)
                page.wait_for_text("#pulse", "live")
                page.wait_for_text("#alarms", "none")
                self.assertEqual(page.page.locator("#members tr").count(), 3)
                self.assertRegex(page.text("#database"), r"^\d+(\.\d)? .?i?B of 2\.0 GiB$")
                # Two pages of metrics make a rate; the page's own questions are calls. A proxy may ask one member and
                # show the metrics of another, which has none then.
                page.wait("Number(document.querySelector('#calls').textContent) " + ("> 0" if role == "member" else ">= 0"))
                page.wait("document.querySelector('#latencies').textContent.includes('WAL fsync')")
                self.assertEqual(page.page.locator("#proxy-link").is_visible(), role == "proxy")
                # Whoever is asked shows all of them.
                page.wait("[...document.querySelectorAll('#members tr')].every(row => row.cells[6].textContent === 'now'"
                          " && [...row.cells].every(cell => cell.textContent !== '–'))")
                heads = page.page.locator("#members").locator("xpath=..").locator("th").all_text_contents()
                self.assertEqual(heads, ["Member", "ID", "Role", "Database size", "Size in use", "etcd version", "Last response", "Client URL"])
                self.assertFalse(page.page.is_visible("#raft"))
                page.page.click("summary")
                self.assertRegex(page.text("#raft"), r"^(m\d(\s+\d+){3}\s*){3}$")
                roles = page.page.locator("#members td:nth-child(3)").all_text_contents()
                self.assertEqual(sorted(roles), ["follower", "follower", "leader"])
                self.assertCountEqual(page.page.locator("#members a").all_text_contents(), [each.client_url for each in self.etcd.members])
                self.keep_screenshot(page, role)
                if role == "proxy":
                    page.go("proxy")
                    page.wait("document.querySelectorAll('#upstreams tr').length === 3")
                self.assertEqual(page.errors, [])
                outside = [url for url in page.requests if not url.startswith((page.origin, "data:"))]
                self.assertEqual(outside, [])

    def test_who_is_unhealthy_since_when_and_why(self) -> None:
        class Failing(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.wfile.write(f"HTTP/1.1 503 No\r\ncontent-length: {len(HOSTILE)}\r\n\r\n{HOSTILE}".encode())

        web = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Failing))
        threading.Thread(target=web.serve_forever, daemon=True).start()
        self.addCleanup(web.shutdown)
        proxy = self.enterContext(cluster.Proxy(self.etcd.endpoints, PROGRAMS["proxy"]))
        entry = {"name": "web", "instance": "a", "port": web.server_port, "check": {"http": "/", "fall": 1}}
        wait_for(lambda: post(proxy.port, "/local/services", entry), "the service to be added")
        page = self.open(proxy.port, "/ui/proxy")
        page.wait("document.querySelector('#service-list').textContent.includes('HTTP 503')")
        *who, since, why = page.page.locator("#service-list td").all_text_contents()
        self.assertEqual(who, ["web", "a", "unhealthy"])
        self.assertRegex(since, r"/20\d\d, \d\d:")
        self.assertEqual(why, f"127.0.0.1:{web.server_port}: HTTP 503: {HOSTILE}")
        for port in (proxy.port, port_of(self.etcd.members[0])):
            whole = self.open(port, "/ui/services?filter=failing")
            whole.wait_for_part("#instances", "HTTP 503")
            self.assertEqual(whole.text("#failing-count"), "1")
            self.keep_screenshot(whole, "services")
            whole.page.fill("#filter", "absent")
            self.assertEqual((whole.page.locator("#instances tr").count(), whole.errors), (0, []))
        self.assertEqual(page.errors, [])

    def test_nothing_but_its_own_script_runs(self):
        page = self.open(self.proxy.port)
        headers = page.answer.headers
        policy = dict(part.split(" ", 1) for part in headers["content-security-policy"].split("; "))
        self.assertEqual((policy["default-src"], policy["connect-src"]), ("'none'", "'self'"))
        self.assertNotIn("unsafe", headers["content-security-policy"])
        self.assertNotIn("access-control-allow-origin", headers)
        # Markup made of a string is refused, wherever in the page somebody should try it one day.
        refused = page.page.evaluate("() => { try { document.body.innerHTML = 'x'; return false; } catch { return true; } }")
        self.assertTrue(refused)

    def test_mirrors_are_shown(self):
        put(self.proxy.port, "mirrored/a", "1")
        self.assertTrue(self.open(port_of(self.etcd.members[0])).page.locator("#mirrors").is_hidden())
        page = self.open(self.proxy.port, "/ui/proxy")
        page.wait("document.querySelector('#mirror-list').textContent.startsWith('mirrored/yes')")

        def told():
            post(self.proxy.port, "/v3/kv/range", {"key": b64("mirrored/a")})
            return page.text("#mirror-reads") not in ("–", "0.0 %") and page.text("#mirror-keys") == "1"
        wait_for(told, "the mirror's reads and keys on the page")
        self.assertEqual(page.text("#mirror-watches"), "1")
        post(self.proxy.port, "/v3/kv/range", {"key": b64("read once"), "serializable": True})
        page.wait("document.querySelector('#forwarded-list').textContent.includes('has not been read repeatedly')")

    def test_leader_change_within_two_seconds(self):
        leads = wait_for(lambda: self.leader_by(self.etcd.members[0]), "a leader")
        old = next(member for member in self.etcd.members if member.name == leads)
        survivor = next(member for member in self.etcd.members if member is not old)
        pages = {"member": self.open(port_of(survivor)), "proxy": self.open(self.proxy.port)}
        for page in pages.values():
            page.wait_for_text("#leader", leads)
        old.kill()
        self.addCleanup(old.start)
        new = wait_for(lambda: (name := self.leader_by(survivor)) != leads and name, "the next leader")
        known = time.monotonic()
        pages["member"].wait_for_text("#leader", new, LEADER_CHANGE_MS)
        print(f"the member's page showed the new leader {1000 * (time.monotonic() - known):.0f} ms after its member knew")
        self.assertEqual(pages["member"].errors, [])
        self.assertRegex(pages["member"].text("#events"), rf"{new} is the leader, term \d+")
        # The proxy's may have asked the one that is gone; its next question goes to another.
        pages["proxy"].wait_for_text("#leader", new)
        self.assertRegex(pages["proxy"].text("#events"), rf"{new} is the leader, term \d+")

    def test_keyboard(self):
        for number in range(3):
            put(self.proxy.port, f"keyboard/{number}", f"value {number}")
        page = self.open(self.proxy.port)
        press = page.page.keyboard.press
        press("Tab")
        self.assertEqual(page.focused(), "Skip to the content")
        press("Enter")
        self.assertEqual(page.focused(), "content")
        press("/")
        self.assertEqual(page.focused(), "prefix")
        page.page.keyboard.type("keyboard/")
        self.assertEqual(page.page.input_value("#prefix"), "keyboard/", "a slash in the field is a slash")
        press("Enter")
        page.wait_for_text("#key-status", "3 of 3 keys")
        for _ in range(2):  # the button, the list
            press("Tab")
        self.assertEqual(page.focused(), "0")
        press("ArrowDown")
        press("ArrowDown")
        press("ArrowDown")  # the last stays the last
        self.assertEqual(page.focused(), "2")
        press("Home")
        press("End")
        press("ArrowUp")
        self.assertEqual(page.focused(), "1")
        press("Enter")
        page.wait_for_text("#value-text", "value 1")
        for _ in range(3):  # Edit, Delete, Show as hex
            press("Tab")
        press("Space")
        self.assertEqual(page.text("#value-text"), f"00000000  {'76 61 6c 75 65 20 31':<47}  value 1")
        self.assertEqual(page.errors, [])

    def test_what_keys_and_values_say_stays_text(self):
        port = self.proxy.port
        markup = HOSTILE.replace("/", "")  # a slash would make a folder
        put(port, "x/" + markup, HOSTILE)
        put(port, b"x/\x00\xff\\", b"\xfe\x01")
        put(port, "x/\u202egnp", "\u202e\u0007tab\there\nline")
        page = self.open(port, "/ui/keys")
        page.page.fill("#prefix", "x/")
        page.page.press("#prefix", "Enter")
        page.wait_for_text("#key-status", "3 of 3 keys")
        shown = {markup: HOSTILE, r"\x00\xff\\": r"\xfe\x01", r"\u{202e}gnp": "\\u{202e}\\u{7}tab\there\nline"}
        keys = page.page.locator("#key-list button")
        self.assertEqual(set(keys.all_text_contents()), set(shown))
        for at in range(3):
            keys.nth(at).click()
            page.wait_for_text("#value-key", "x/" + keys.nth(at).text_content())
            self.assertEqual(page.page.text_content("#value-text"), shown[keys.nth(at).text_content()])
        # What is shown can be typed.
        for text in shown:
            page.page.fill("#prefix", "x/" + text)
            page.page.press("#prefix", "Enter")
            page.wait("t => [...document.querySelectorAll('#key-list button')].map(b => b.textContent).join() === t", text)
        self.assertIsNone(page.page.evaluate("window.hit ?? null"))
        self.assertEqual(page.page.locator("main img, main script").count(), 0)
        self.assertEqual(page.errors, [])

    def test_many_keys_come_in_parts(self):
        for number in range(130):
            put(self.proxy.port, f"many/{number:03}")
        page = self.open(self.proxy.port, "/ui/keys")
        page.page.fill("#prefix", "many/")
        page.page.press("#prefix", "Enter")
        page.wait_for_text("#key-status", "100 of 130 keys")
        page.page.click("#more")
        page.wait_for_text("#key-status", "130 of 130 keys")
        self.assertEqual(page.page.locator("#key-list button").all_text_contents(), [f"{n:03}" for n in range(130)])
        self.assertEqual(page.focused(), "100")
        self.assertFalse(page.page.locator("#more").is_visible())

    def test_asks_who_is_there_when_the_cluster_wants_to_know(self):
        """Through the proxy to a stock etcd with auth on."""
        with cluster.EtcdCluster(1, WORK / "auth") as stock, \
                cluster.Proxy(stock.endpoints, PROGRAMS["proxy"], WORK / "auth-proxy") as proxy:
            put(proxy.port, "secret", "42")
            for words in (("user", "add", "root:pass"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
                subprocess.run([cluster.oracle_bin() / "etcdctl", "--endpoints", proxy.endpoint, *words], check=True,
                               env={**os.environ, "ETCDCTL_API": "3"}, stdout=subprocess.DEVNULL)
            page = self.open(proxy.port, "/ui/keys")
            page.page.press("#prefix", "Enter")
            page.wait("document.querySelector('#key-status').textContent.includes('Sign in')")
            self.assertEqual(page.page.locator("#key-list button").count(), 0)
            self.assertTrue(page.page.locator("#user").is_visible(), "the form opens by itself")
            page.page.fill("#user", "root")
            page.page.fill("#password", "wrong")
            page.page.press("#password", "Enter")
            page.wait("document.querySelector('#auth-status').textContent.includes('authentication failed')")
            page.page.fill("#password", "pass")
            page.page.press("#password", "Enter")
            page.wait_for_text("#who", "Signed in as root")
            self.assertEqual(page.page.input_value("#password"), "")
            page.page.press("#prefix", "Enter")
            page.wait_for_text("#key-status", "1 of 1 keys")
            page.page.click("#key-list button")
            page.wait_for_text("#value-text", "42")
            self.assertEqual(page.page.evaluate("[localStorage.length, sessionStorage.length, document.cookie]"), [0, 0, ""])

    def locked_member(self) -> int:
        """The port of a member with the key "secret" and the users root and guest."""
        members = self.enterContext(cluster.EtcdCluster(1, kind=PROGRAMS["member"], flags=["--bcrypt-cost=4"]))
        port = port_of(members.members[0])
        put(port, "secret", "window.hit = 1")
        for path, body in (("user/add", {"name": "root", "password": "pw"}), ("user/add", {"name": "guest", "password": "pw"}),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            self.assertTrue(post(port, f"/v3/auth/{path}", body))
        return port

    def test_sign_in_comes_first_when_authentication_is_enabled(self) -> None:
        page = self.open(self.locked_member(), "/ui/keys?key=secret")
        page.wait_for_text("#pulse", "Sign in to see the cluster.")
        self.assertEqual(page.page.locator(".bad").all_text_contents(), [])
        self.assertLess(page.page.locator("#user").bounding_box()["y"], page.page.locator("main").bounding_box()["y"])
        self.keep_screenshot(page, "sign-in")
        page.sign_in("root", "pw")
        page.wait_for_text("#value-text", "window.hit = 1")
        page.go("cluster")
        page.wait_for_text("#leader", "m0")
        page.page.go_back()
        page.sign_out()
        page.wait_for_text("#key-status", "Sign in to see the keys.")
        self.assertNotIn("window.hit", page.page.text_content("main"))

    def test_usage_is_for_root_only(self) -> None:
        page = self.open(self.locked_member(), "/ui/usage")
        page.sign_in("guest", "pw")
        page.page.click("#du-form .primary")
        for note in ("#top-note", "#du-note"):
            page.wait_for_text(note, "This requires the root role.")
        page.sign_out()
        page.sign_in("root", "pw")
        page.page.select_option("#top-by", "users")
        page.wait_for_part("#top", "guest")

    def test_space_by_prefix(self) -> None:
        put(self.proxy.port, "space/inner/a", "x" * 5000)
        page = self.open(self.proxy.port, "/ui/usage")
        page.wait_for_part("#top", "chromium (pid ")
        page.page.select_option("#top-scope", "cluster")
        page.wait_for_part("#top", "127.0.0.1 (a proxy's own calls)")
        self.assertFalse([url for url in page.requests if "/usage/du" in url], "no scan without a click")
        page.page.click("#du-form .primary")
        page.page.click("#du a:text-is('space/')")
        page.wait_for_part("#du", "space/inner/")
        self.keep_screenshot(page, "usage")
        page.page.reload()
        self.assertEqual([page.page.input_value(each) for each in ("#top-scope", "#du-prefix")], ["cluster", "space/"])
        page.page.click("#du-form .primary")
        page.page.click("#du-up")
        page.page.locator("#du a:text-is('space/')").wait_for()
        self.assertEqual(page.errors, [])

    def test_views_have_urls(self) -> None:
        page = self.open(self.proxy.port, "/ui/proxy")
        for view in ("keys", "services", "usage", "cluster"):
            page.go(view)
            self.assertEqual(page.page.url, f"{page.origin}/ui/{view}")
            page.page.reload()
            self.assertEqual(page.page.locator(".view:visible").get_attribute("id"), view)
        page.go("keys")
        page.page.go_back()
        page.wait("!document.querySelector('#cluster').hidden")

    def test_history_and_leases(self) -> None:
        port = self.proxy.port
        self.assertTrue(post(port, "/v3/lease/grant", {"ID": 0xabc, "TTL": 3600}))
        revisions = [post(port, f"/v3/kv/put?key=history/a%26b&value=v{n}", {"lease": 0xabc})["header"]["revision"] for n in range(14)]
        page = self.open(port, "/ui/keys")
        page.page.click("#list-leases")
        page.page.click("#leases a:text-is('history/a&b')")
        page.wait_for_part("#value-facts", " s of 60 min left")
        page.page.click("#older")
        page.wait_for_part("#history-note", "all versions")
        self.assertEqual(page.page.locator("#versions button").all_text_contents()[::-1],
                         [f"revision {revision} v{n}" for n, revision in enumerate(revisions)])
        page.page.locator("#versions button").nth(2).click()
        self.assertEqual((page.text("#value-text"), page.errors), ("v11", []))
        self.keep_screenshot(page, "keys")
        self.assertTrue(post(port, "/v3/kv/compaction", {"revision": revisions[-2]}))
        page.page.reload()
        page.wait_for_part("#history-note", "compacted")
        self.assertEqual(page.page.locator("#versions button").count(), 2)

    def test_failing_templates_and_rejected_declarations(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("templates need root")
        directory = pathlib.Path(tempfile.mkdtemp(dir=WORK))
        (directory / "source").write_text("text")
        template = {"source": f"{directory}/source", "destination": f"{directory}/out", "keys": "/config/", "check": ["false"]}
        (directory / "good.yaml").write_text(json.dumps({"templates": [template]}))
        proxy = self.enterContext(cluster.Proxy(self.etcd.endpoints, PROGRAMS["proxy"], flags=[f"--services-dir={directory}"]))
        page = self.open(proxy.port, "/ui/proxy")
        page.wait_for_part("#template-list", "/outfailing")
        (directory / "bad.yaml").write_text("services: [{name: web, prot: 80}]")
        page.wait_for_part("#rejected-list", "bad.yaml")
        self.keep_screenshot(page, "templates")
        page.page.route("**/debug/*", lambda route: route.fulfill(status=403))  # as for a browser on another host
        page.wait_for_part("#rejected-list", "1 rejected")
        page.wait_for_part("#template-list", "not current")

    def test_backup_age_and_autopilot_actions(self) -> None:
        flags = [f"--backup-to={tempfile.mkdtemp(dir=WORK)}", "--autopilot"]
        port = port_of(self.enterContext(cluster.EtcdCluster(1, kind=PROGRAMS["member"], flags=flags)).members[0])
        page = self.open(port)
        page.wait_for_part("#backup", " s ago")
        page.wait_for_part("#histories", ", founded ")
        page.wait("!document.querySelector('#autopilot').hidden")
        action = {"unix_ms": 1, "action": "remove", "member": "m9", "reason": HOSTILE, "error": ""}
        page.page.route("**/ui/members", lambda route: route.fulfill(json={"members": [], "autopilot": {"actions": [action]}}))
        page.wait_for_part("#actions", f"removem9{HOSTILE}done")
        self.keep_screenshot(page, "autopilot")

    def test_a_browser_that_remembers_a_password(self) -> None:
        port = self.locked_member()
        page = self.open(port, "/version", http_credentials={"username": "root", "password": "pw"})
        self.assertEqual(page.page.evaluate("fetch('/v3/key?key=secret').then(answer => answer.text())"), "window.hit = 1")
        self.assertEqual(page.page.evaluate("""new Promise(done => document.head.append(Object.assign(document.createElement('script'),
            {src: '/v3/key?key=secret', onload: () => done('ran'), onerror: () => done('blocked')})))"""), "blocked")
        for origin, status in ((page.origin, 200), (self.proxy.url, 403)):
            page.page.goto(f"{origin}/version")
            with page.page.expect_navigation() as submitted:
                page.page.evaluate("action => document.body.appendChild(Object.assign(document.createElement('form'),"
                                   " {method: 'post', action})).submit()", f"{page.origin}/v3/kv/put?key=k")
            self.assertEqual(submitted.value.status, status)

    def test_fits_a_phone(self) -> None:
        put(self.proxy.port, "long/" + "k" * 200, "v" * 2000)
        page = self.open(self.proxy.port, "/ui/keys?prefix=long/&key=long/" + "k" * 200)
        page.page.set_viewport_size({"width": 390, "height": 844})
        for view, filled in ((None, "#versions li"), ("cluster", "#latencies tr"), ("proxy", "#upstreams tr"), ("services", "#filter"),
                             ("usage", "#top tr")):
            if view:
                page.go(view)
            page.page.locator(filled).first.wait_for()
            self.assertEqual(page.overflowing_on_a_phone(), [], view)

    def test_without_a_gateway_it_says_so(self):
        with cluster.EtcdCluster(1, WORK / "plain", kind=PROGRAMS["member"], flags=["--enable-grpc-gateway=false"]) as plain:
            page = self.open(port_of(plain.members[0]))
            page.wait_for_part("#banners", "The REST gateway is disabled on this server.")
            page.wait_for_text("#key-count", "0")  # of the metrics, which are there
            self.assertEqual(page.text("#leader"), "–")

    def test_light_and_dark_can_be_read(self):
        """Text against what is behind it, as WCAG 2 counts contrast: 4.5 is its line for text."""
        for scheme in ("light", "dark"):
            page = self.open(self.proxy.port, color_scheme=scheme)
            page.wait_for_text("#pulse", "live")
            page.wait_for_text("#alarms", "none")
            seen = {"system": self.contrasts(page)}
            for theme in ("light", "dark"):
                page.page.focus("#theme")
                page.page.keyboard.press("Space")
                self.assertEqual(page.text("#theme"), f"Theme: {theme}")
                seen[theme] = self.contrasts(page)
            self.keep_screenshot(page, f"{scheme}-dark")
            self.assertEqual(seen["system"], seen[scheme])
            self.assertNotEqual(seen["light"], seen["dark"])
            for theme, contrasts in seen.items():
                for selector, contrast in contrasts.items():
                    self.assertGreaterEqual(contrast, 4.5, (theme, selector))

    def contrasts(self, page):
        return page.page.evaluate("""() => {
          const light = (colour) => {
            const [r, g, b] = colour.match(/[\\d.]+/g).map((c) => c / 255).map((c) => c <= .04045 ? c / 12.92 : ((c + .055) / 1.055) ** 2.4);
            return .2126 * r + .7152 * g + .0722 * b;
          };
          const behind = (node) => {
            const colour = getComputedStyle(node).backgroundColor;
            return colour === "rgba(0, 0, 0, 0)" ? behind(node.parentElement) : colour;
          };
          return Object.fromEntries(["h1", "#verdict", "#host", "#pulse", "#leader", "dt", "td", "th", "nav a", ".pill", ".note", "#members a", "#theme", ".badge"]
            .map((selector) => [selector, document.querySelector(selector)]).filter(([, node]) => node).map(([selector, node]) => {
              const [a, b] = [light(getComputedStyle(node).color), light(behind(node))].sort((x, y) => y - x);
              return [selector, (a + .05) / (b + .05)];
            }));
        }""")


if __name__ == "__main__":
    try:
        main()
    finally:
        shutil.rmtree(WORK, ignore_errors=True)
