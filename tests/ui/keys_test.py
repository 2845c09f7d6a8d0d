#!/usr/bin/env tests/python
"""The Keys view: folders, JSON, diffs and editing."""

import base64
import urllib.parse
from typing import Any

from tests.lib import cluster
from tests.lib.etcd_rest import b64
from tests.ui import browser
from tests.ui.ui_case import HOSTILE, UiCase, enable_auth, main, port_of, post, put

DOCUMENT = '{"id":18446744073709551615,"2":1.10,"1":[ ],"2":"a, \\"{b}\\u00e9","pool":{"size":%d}}'


class Keys(UiCase):
    def setUp(self) -> None:
        self.cluster = self.members()
        self.port = port_of(self.cluster.members[0])

    def pair(self, key: str | bytes) -> dict[str, str]:
        return post(self.port, "/v3/kv/range", {"key": b64(key)}, user="root:pw").get("kvs", [{}])[0]

    def value(self, key: str | bytes) -> str | None:
        pair = self.pair(key)
        return base64.b64decode(pair.get("value", "")).decode() if pair else None

    def choose(self, page: browser.Page, name: str) -> None:
        page.page.locator("#key-list").get_by_text(name, exact=True).click()

    def edit(self, page: browser.Page, text: str) -> None:
        page.page.click("#edit")
        page.page.fill("#edit-value", text)

    def save(self, page: browser.Page, outcome: str = "Saved", where: str = "#written") -> None:
        page.page.click("#save")
        page.wait_for_part(where, outcome)

    def discard(self, page: browser.Page) -> None:
        page.page.once("dialog", lambda dialog: dialog.accept())
        page.page.click("#cancel")

    def use_etcd(self) -> None:
        self.cluster = self.enterContext(cluster.EtcdCluster(1, kind=cluster.ETCD_37, flags=["--bcrypt-cost=4"]))
        self.port = self.proxy_for(self.cluster).port

    def grant(self, lease: int, ttl_s: int = 600) -> None:
        self.assertTrue(post(self.port, "/v3/lease/grant", {"ID": lease, "TTL": ttl_s}))

    def test_restore_in_front_of_etcd(self) -> None:
        self.use_etcd()
        self.grant(7)
        page = self.open(self.port, "/ui/keys")
        for value in (b"a\r\n\xff\x00", DOCUMENT.encode() % 1, b"", b"x" * 100_000):
            put(self.port, "k", value)
            put(self.port, "k", "newer", 7)
            page.go("keys")
            self.choose(page, "k")
            page.wait_for_text("#value-text", "newer")
            self.assertFalse(page.page.is_visible("#restore"))
            page.page.locator("#versions button").nth(1).click()
            page.page.click("#restore")
            page.wait_for_part("#edit-note", "stays on lease 7")
            self.save(page, "Restored")
            self.assertEqual((base64.b64decode(self.pair("k").get("value", "")), self.pair("k")["lease"]), (value, "7"))
        page.page.locator("#versions button").nth(1).click()
        page.page.click("#restore")
        put(self.port, "k", "theirs")
        self.save(page, "Not restored", "#edit-status")
        self.assertEqual(self.value("k"), "theirs")

    def test_leases_in_front_of_etcd(self) -> None:
        self.use_etcd()
        self.grant(0xabc, 100)
        for number in range(120):
            put(self.port, f"/held/{number:03}", "", 0xabc)
        page = self.open(self.port, "/ui/keys")
        page.page.click("#list-leases")
        page.page.click("#leases summary:text-is('120 keys')")
        page.page.click("#leases button")
        self.assertEqual(page.texts("#leases a"), [f"/held/{number:03}" for number in range(120)])
        page.page.wait_for_timeout(3000)
        left = int(post(self.port, "/v3/lease/timetolive", {"ID": 0xabc})["TTL"])
        self.assertIn(int(page.text("#leases [data-ends-at]").split()[0]), range(left - 3, left + 2))
        page.page.click("#leases a:text-is('/held/119')")
        page.wait_for_part("#value-facts", " s of 100 s left")

    def test_the_lease_that_is_shown_is_stored(self) -> None:
        for lease in (7, 8):
            self.grant(lease)
        put(self.port, "k", "", 7)
        page = self.open(self.port, "/ui/keys?key=k")
        for lease, note in ((8, "The key stays on lease 8."), (0, "")):
            self.edit(page, f"mine {lease}")
            put(self.port, "k", "theirs", lease)
            self.save(page, "Not saved", "#edit-status")
            page.page.type("#edit-value", " ")
            self.assertEqual(page.text("#edit-note"), note)
            page.page.click("#overwrite")
            page.wait_for_part("#value-text", f"mine {lease}")
            self.assertEqual(int(self.pair("k").get("lease", 0)), lease)
        put(self.port, "k", "", 7)
        page.page.click("#new-key")
        page.page.fill("#edit-key", "k")
        self.save(page, "already exists", "#edit-status")
        self.assertEqual(page.text("#edit-note"), "Overwriting takes the key off lease 7.")
        page.page.click("#overwrite")
        page.wait_for_part("#written", "Saved")
        self.assertNotIn("lease", self.pair("k"))

    def test_no_change_is_lost_or_made_by_accident(self) -> None:
        revision = put(self.port, "k", "old")
        page = self.open(self.port, "/ui/keys?key=k")
        page.page.set_viewport_size({"width": 390, "height": 400})
        self.edit(page, "new")
        page.page.click("#cancel")  # the question is answered with no
        self.assertEqual(page.page.input_value("#edit-value"), "new")
        page.page.fill("#edit-value", "old")
        self.save(page, "was not changed")
        self.assertEqual(self.pair("k")["mod_revision"], revision)
        self.edit(page, "new")
        put(self.port, "k", "theirs")
        self.save(page, "Not saved", "#edit-status")
        self.assertLess(page.page.locator("#overwrite").bounding_box()["y"], 400)

    def test_a_grant_on_a_range(self) -> None:
        for key in ("/a/1", "/b/1", "/b/2", "/c", "/m"):
            put(self.port, key)
        enable_auth(self.port, {})
        grant = {"name": "app", "perm": {"permType": "READ", "key": b64("/a/"), "range_end": b64("/m")}}
        self.assertTrue(post(self.port, "/v3/auth/role/grant", grant, user="root:pw"))
        page = self.open(self.port, "/ui/keys")
        page.sign_in("app", "pw")
        page.wait_for_part("#key-status", "Your roles include")
        self.assertEqual(page.texts("#key-list li"), ["/a/1", "/b/1", "/b/2", "/c"])

    def test_the_next_user_sees_nothing_of_the_last(self) -> None:
        self.grant(0xabc)
        put(self.port, "/secret/k", "hidden", 0xabc)
        enable_auth(self.port, {})
        page = self.open(self.port, "/ui/keys?prefix=/secret/&key=/secret/k")
        page.sign_in("root", "pw")
        page.page.click("#list-leases")
        page.wait_for_part("#leases", "/secret/k")
        self.edit(page, "draft")
        page.page.click("#who")
        self.assertFalse(page.page.is_editable("#user"))
        page.page.once("dialog", lambda dialog: dialog.accept())
        page.sign_out()
        page.sign_in("app", "pw")
        page.wait_for_part("#key-status", "You may not list")
        fields = page.page.evaluate("[...document.querySelectorAll('input, textarea')].map(each => each.value).join()")
        self.assertNotRegex(page.page.text_content("main") + fields + page.page.url, "secret|hidden|draft|abc")

    def test_untouched_bytes_and_the_lease_stay(self) -> None:
        values = ["a\r\nb\r\n", "\ufeffa\nb", "a\r\nb\nc\rd\r\r\n", "a\n\n", DOCUMENT % 1, "a\u00a0 \te\u0301\u2028\u202e😀\\x00 ", "a␍\r\n", "",
                  "\n\na", HOSTILE, "é" * 32768]
        lease = post(self.port, "/v3/lease/grant", {"ID": str(2**63 - 1), "TTL": 600})["ID"]
        for number, value in enumerate(values):
            put(self.port, f"k{number}", value, lease)
        page = self.open(self.port, "/ui/keys")
        for number, value in enumerate(values):
            self.choose(page, f"k{number}")
            page.page.click("#edit")
            page.page.keyboard.type("/\n")
            self.save(page)
            self.assertEqual(self.value(f"k{number}"), value + ("/\r\n" if number in (0, 6) else "/\n"))
            self.assertEqual(self.pair(f"k{number}")["lease"], lease)
        self.assertEqual(page.errors, [])

    def test_what_cannot_be_edited_can_be_deleted(self) -> None:
        page = self.open(self.port, "/ui/keys")
        for value, why in ((b"\xff", "Binary"), (b"a\0", "Binary"), ("€ ".encode() * 300000, "Truncated"), ("␍\r".encode(), "mixed")):
            put(self.port, "k", value)
            page.go("keys")
            self.choose(page, "k")
            page.page.click("#delete")
            self.assertIn(why, page.text("#value-note"))
            self.assertTrue(page.page.is_disabled("#edit"))
            self.save(page, "Deleted")
            self.assertIsNone(self.value("k"))

    def test_odd_names_by_keyboard(self) -> None:
        names = {"a%2Fb#c+d &e=?": b"a%2Fb#c+d &e=?", r"a\u{d}\u{a}b": b"a\r\nb", "<img src=x>": b"<img src=x>", r"\xff\\": b"\xff\\", "..": b".."}
        page = self.open(self.port, "/ui/keys")

        def press(keys: str) -> None:
            for key in keys.split():
                page.page.keyboard.press(key)

        for typed, name in names.items():
            press("/ Shift+Tab Enter")
            page.page.keyboard.type(f"{typed}/{typed}\n%2F#+")
            press("Control+Enter")
            page.wait_for_part("#written", "Saved")
            self.assertEqual(self.value(name + b"/" + name), "%2F#+")
            page.page.reload()
            page.wait_for_text("#value-key", f"{typed}/{typed}")
            page.wait_for_text("#key-list", typed)
            self.assertEqual(page.texts("#crumbs a"), ["All keys", f"{typed}/"])
            press("/ Tab Tab ArrowLeft")
            page.wait_for_text(":focus", f"{typed}/ 1 key")
            press("Enter")
            page.wait_for_text(":focus", typed)
            press("Enter")
            page.page.locator("#value").wait_for()
            press("Tab Enter Escape Tab Enter Shift+Tab Enter")
            page.wait_for_part("#written", "Deleted")
            self.assertIsNone(self.value(name + b"/" + name))
            page.go("keys")
        self.assertEqual((page.errors, page.page.locator("main img").count()), ([], 0))

    def test_json_and_diffs(self) -> None:
        for key in ("/app/", "/app/db", "/app/db/a", "/app/db/b/c", "/app/db0", "/app//x"):
            put(self.port, key)
        first, second, _ = (put(self.port, "/app/config", value) for value in (DOCUMENT % 1, DOCUMENT % 2 + " ", DOCUMENT % 2))
        page = self.open(self.port, "/ui/keys?prefix=/app/&key=/app/config")
        page.wait_for_text("#key-status", "7 of 7 keys")
        self.assertEqual(page.texts("#key-list li"), ["/app/", "/ 1 key", "config", "db", "db/ 2 keys", "db0"])
        page.wait_for_text("#value-text", '{\n  "id": 18446744073709551615,\n  "2": 1.10,\n  "1": [],\n  "2": "a, \\"{b}\\u00e9",\n'
                                          '  "pool": {\n    "size": 2\n  }\n}')
        page.page.select_option("#compare", first)
        self.assertEqual(page.texts("del, ins"), ['-     "size": 1', '+     "size": 2'])
        self.keep_screenshot(page, "diff")
        page.page.select_option("#compare", second)
        self.assertEqual(page.texts("del, ins"), [f"- {DOCUMENT % 2} ", f"+ {DOCUMENT % 2}"], "indenting hides no change")
        page.page.locator("#versions button").last.click()
        self.assertTrue(page.page.is_disabled("#edit") and page.page.is_disabled("#delete"))

    def test_a_concurrent_change_is_shown_and_kept(self) -> None:
        put(self.port, "k", "a\nb\nc\nd")
        page = self.open(self.port, "/ui/keys?key=k")
        self.edit(page, "mine")
        put(self.port, "k", "b\nc\ntheirs")
        for _ in range(2):
            self.save(page, "Not saved", "#edit-status")
        self.assertEqual(page.texts("#conflict-diff > *"), ["- a", "  b", "  c", "- d", "+ theirs"])
        self.keep_screenshot(page, "conflict")
        revision = put(self.port, "k", "third")
        page.page.click("#overwrite")
        page.wait_for_text("#overwrite", f"Overwrite revision {revision}")
        self.assertEqual(self.value("k"), "third")
        page.page.click("#overwrite")
        page.wait_for_text("#value-text", "mine")

        page.page.click("#delete")
        put(self.port, "k", "newer")
        self.save(page, "Not deleted", "#edit-status")
        page.page.click("#new-key")
        page.page.fill("#edit-key", "k")
        self.save(page, "already exists", "#edit-status")
        self.assertEqual(self.value("k"), "newer")
        page.page.click("#cancel")
        page.wait_for_text("#value-text", "newer")
        self.edit(page, "late")
        post(self.port, "/v3/kv/deleterange", {"key": b64("k")})
        self.save(page, "was deleted", "#edit-status")
        self.assertIsNone(self.value("k"))

    def test_deleting_works_during_nospace(self) -> None:
        put(self.port, "k")
        post(self.port, "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE"})
        page = self.open(self.port, "/ui/keys?key=k")
        self.edit(page, "more")
        self.save(page, "database space exceeded", "#edit-status")
        self.discard(page)
        page.page.click("#delete")
        self.save(page, "Deleted")
        self.assertIsNone(self.value("k"))

    def test_a_lost_response(self) -> None:
        def lose(route: Any) -> None:
            route.fetch()
            route.abort()

        put(self.port, "k")
        page = self.open(self.port, "/ui/keys?key=k")
        page.page.route("**/txn", lose, times=1)
        self.edit(page, "once")
        self.save(page, "may or may not", "#edit-status")
        self.save(page, "already has this value")
        self.assertEqual(self.pair("k")["version"], "2")

    def test_the_former_value_after_a_lost_response(self) -> None:
        put(self.port, "k", "former")
        page = self.open(self.port, "/ui/keys?key=k")
        page.page.route("**/txn", lambda route: route.fetch() and route.abort(), times=1)
        self.edit(page, "other")
        self.save(page, "may or may not", "#edit-status")
        page.page.fill("#edit-value", "former")
        self.save(page, "The key was changed", "#edit-status")

    def test_a_restore_follows_the_selection(self) -> None:
        revisions = [put(self.port, "k", value) for value in ("first", "second", "third")]
        page = self.open(self.port, "/ui/keys?key=k")
        page.page.locator("#versions button").nth(1).click()
        page.page.click("#restore")
        page.page.locator("#versions button").nth(2).click()
        page.wait_for_part("#edit-note", f"revision {revisions[0]}.")
        self.save(page, "Restored")
        self.assertEqual(self.value("k"), "first")

    def test_a_restricted_user_follows_a_lease(self) -> None:
        self.grant(-2, 60 * 3600)
        for key in ("/own/a", "/own/b"):
            put(self.port, key, "", -2)
        enable_auth(self.port, {"/own/": "READ"})
        page = self.open(self.port, "/ui/keys?prefix=/own/&key=/own/a")
        page.sign_in("app", "pw")
        page.page.click("#value-facts a:text-is('fffffffffffffffe')")
        page.wait_for_part("#leases", "2 days 11 h of 2 days 12 h left")
        self.assertEqual(page.texts("#leases a"), ["/own/a", "/own/b"])

    def test_back_shows_nothing_of_the_last_user(self) -> None:
        put(self.port, "/secret/k")
        enable_auth(self.port, {})
        page = self.open(self.port, "/ui/keys?prefix=/secret/")
        page.sign_in("root", "pw")
        self.choose(page, "k")
        page.go("cluster")
        page.sign_out()
        page.sign_in("app", "pw")
        for _ in range(2):
            page.page.go_back()
            page.wait("location.pathname === '/ui/keys' && !document.querySelector('#keys').hidden")
            self.assertNotIn("secret", page.page.text_content("main") + page.page.input_value("#prefix") + page.page.url)

    def test_a_restricted_user_whose_token_expires(self) -> None:
        for key in ("/own/k", "/shared/k", "/secret/k"):
            put(self.port, key, "old")
        enable_auth(self.port, {"/own/": "READWRITE", "/shared/": "READ"})
        page = self.open(self.proxy_for(self.cluster).port, "/ui/keys")
        page.sign_in("app", "pw")
        page.wait_for_text("#key-list", "/own/ 1 key/shared/ 1 key")
        page.wait_for_text("#pulse", "live")
        self.keep_screenshot(page, "restricted")
        for name in ("/shared/", "k"):
            self.choose(page, name)
        page.wait_for_text("#value-note", "Your roles may only read this key.")
        self.assertTrue(page.page.is_disabled("#edit") and page.page.is_disabled("#delete"))
        page.go("keys")
        for name in ("/own/", "k"):
            self.choose(page, name)
        self.edit(page, "new")
        self.assertTrue(post(self.port, "/v3/auth/user/changepw", {"name": "app", "password": "pw2"}, user="root:pw"))
        self.save(page, "Sign in", "#edit-status")
        page.sign_in("app", "pw2")
        page.wait_for_text("#edit-status", "Your change has not been saved yet.")
        page.go("cluster")
        page.go("keys")
        self.save(page)
        self.assertEqual((self.value("/own/k"), self.value("/shared/k")), ("new", "old"))

    def test_below_a_path_of_nginx_in_a_namespace_of_etcd(self) -> None:
        etcd = self.enterContext(cluster.EtcdCluster(1))
        self.port = self.proxy_for(etcd).port
        post(self.port, "/v3/lease/grant", {"ID": 7, "TTL": 600})
        for key in ("/team/a/k", "/other"):
            put(self.port, key, "", 7)
        proxy = self.proxy_for(etcd, "--namespace=/team/")
        page = self.open(self.nginx_for(proxy.url), "/etcd/ui")
        page.wait_for_text("#pulse", "live")
        page.go("keys")
        page.wait_for_text("#key-list", "a/ 1 key")
        for name in ("a/", "k"):
            self.choose(page, name)
        self.edit(page, "new")
        self.save(page)
        self.assertEqual((self.value("/team/a/k"), self.pair("/team/a/k")["lease"], page.errors), ("new", "7", []))
        page.page.click("#list-leases")
        page.wait_for_part("#leases-note", "this proxy serves one namespace")
        self.assertFalse(page.page.is_visible("#who"))
        self.assertEqual(urllib.parse.urlsplit(page.page.url).path, "/etcd/ui/keys")
        post(self.port, "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 255})
        page.wait_for_part("#banners", "Alarm NOSPACE on ff")
        proxy.kill()
        page.wait_for_part("#banners", "HTTP 502. The figures shown are")

    def test_the_page_cannot_be_framed(self) -> None:
        page = self.open(self.port, "/version")
        page.page.evaluate("new Promise(onload => document.body.append(Object.assign(document.createElement('iframe'), {src: '/ui/keys', onload})))")
        self.assertIsNone(page.page.evaluate("document.querySelector('iframe').contentDocument"))


if __name__ == "__main__":
    main()
