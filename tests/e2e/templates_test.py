#!/usr/bin/env tests/python
"""Templates: the dry run, and how errors are reported.    templates_test.py [--proxy PROGRAM] [TEST]"""

import json
import os
import pathlib
import struct
import unittest

from tests.e2e import support
from tests.e2e.host_agent import AgentCase
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import b64, post, try_post

as_root = unittest.skipUnless(os.geteuid() == 0, "templates are taken only from files of root")


class Templates(AgentCase):
    def template(self, text, **fields):
        files = self.scratch()
        (files / "in").write_text(text)
        self.out = files / "out"
        return self.config(templates=[{"source": str(files / "in"), "destination": str(self.out), **fields}])

    def dry_run(self, *flags, which="all"):
        return cluster.command(support.PROXY, f"--endpoints={self.member}", f"--dry-run-template={which}", *flags)

    def test_dry_run(self):
        for key, tags in (("web/a", ["eu"]), ("web/b", []), ("db/admin/c", ["eu"]), ("db/d", [])):
            support.put(self.member_port, f"/ns/skydns/local/cluster/{key}", json.dumps({"host": "10.0.0.1", "tags": tags}))
        for key, value in (("/base/x", "1"), ("/base/y", "2"), ("/site,1/y", "3")):
            support.put(self.member_port, f"/ns{key}", value)
        marker = self.scratch() / "ran"
        config = self.template("{{#services}}{{name}}:{{#instances}}{{instance}}{{/instances}} {{/services}}{{key.x}}{{key.y}}",
                               services=["*"], tags=["eu"], keys=["/base/", "/site,1"], reload=["touch", str(marker)])
        self.assertEqual(self.dry_run(config, "--namespace=/ns", which=self.out)[:2], (0, "admin.db:c web:a 13"))
        self.assertEqual((os.listdir(self.out.parent), marker.exists()), (["in"], False))
        self.assertIn(f"use one of: all, {self.out}", self.dry_run(config, which="/absent")[2])
        code, out, err = self.dry_run(self.template("{{key.y}}{{key.z}}", keys="/ns/site,1"))
        self.assertEqual((code, out), (1, ""))
        self.assertIn("{{key.z}} names no key", err)
        code, out, err = self.dry_run(self.template("x", services=["wbe"]))
        self.assertEqual((code, out), (0, "x"))
        self.assertIn("the service wbe has no records", err)

    @as_root
    def test_templates_share_their_keys_and_one_that_does_not_fit_fails_alone(self):
        def fill(prefix, count):
            for n in range(count):
                support.put(self.member_port, f"{prefix}{n}", "v" * 100_000)

        files = self.scratch()
        (files / "in").write_text("{{key.name}}")
        prefixes = {"other": ["/other/"], **{f"shared{n}": ["/shared/", f"/own/{n}/"] for n in range(50)}}
        fill("/shared/", 10)
        for prefix in ("/shared/", "/other/"):
            support.put(self.member_port, f"{prefix}name", "first")
        templates = [{"source": str(files / "in"), "destination": str(files / name), "keys": keys} for name, keys in prefixes.items()]
        proxy = self.proxy([self.member], self.config(templates=templates), "--mirror-max-bytes=12000000")
        wait_for(lambda: all((files / name).exists() for name in prefixes), "the files")
        fill("/other/", 40)
        self.assert_logs(proxy, "the keys below /other/ do not fit")
        for prefix in ("/other/", "/shared/"):
            support.put(self.member_port, f"{prefix}name", "second")
        wait_for(lambda: (files / "shared49").read_text() == "second", "the other files to go on")
        self.assertEqual((files / "other").read_text(), "first")
        self.admin("del /other/0 /other/a")
        wait_for(lambda: (files / "other").read_text() == "second", "the file to recover", 20)

    @as_root
    def test_rendering_once(self):
        def once(config, endpoint=self.member):
            code, _, err = cluster.command(support.PROXY, f"--endpoints={endpoint}", "--render-template=all", config)
            return code, err

        marker = self.scratch() / "reloaded"
        config = self.template("{{key.a}}", keys="/c/", wait="1m", check=["grep", "-q", "good", "{}"], reload=["touch", str(marker)])
        for value, expected, message in ((None, 1, "names no key"), ("good", 0, ""), ("bad", 1, "check: ")):
            if value:
                support.put(self.member_port, "/c/a", value)
            code, err = once(config)
            self.assertEqual(code, expected, err)
            self.assertIn(message, err)
            self.assertEqual(self.out.exists() and self.out.read_text(), bool(value) and "good")
        self.assertFalse(marker.exists())
        self.assertEqual(once(config, f"127.0.0.1:{cluster.free_port()}")[0], os.EX_TEMPFAIL)
        support.put(self.member_port, "/c/a", "good")
        file = pathlib.Path(config.partition("=")[2])
        file.write_text(file.read_text().replace('"1m"', '"0s"'))
        self.proxy([self.member], config)
        wait_for(marker.exists, "the reload that was left")

    @as_root
    def test_a_deleted_key_leaves_the_file_and_is_a_problem_everywhere(self):
        self.admin("put /c/pw secret")
        proxy = self.proxy([self.member], self.template("requirepass {{key.pw}}", keys="/c/"))
        wait_for(self.out.exists, "the file")
        self.admin("del /c/pw")
        problem = f"file {self.out} is not current"
        wait_for(lambda: problem in cluster.http_get(proxy.port, "/readyz?verbose")[1].decode(), "the problem")
        self.assertEqual(self.out.read_text(), "requirepass secret")
        code, out, _ = cluster.command(GATEHOUSECTL, f"--endpoints={proxy.endpoint}", "doctor")
        self.assertEqual(code, 1)
        self.assertIn(problem, out)
        self.admin("put /c/pw new")
        wait_for(lambda: b"[!]" not in cluster.http_get(proxy.port, "/readyz?verbose")[1], "the end of the problem")

    @as_root
    def test_a_large_prefix_is_not_copied_for_every_name(self):
        count, size = 35_000, 500
        for first in range(0, count, 125):
            puts = [{"request_put": {"key": b64(f"/many/{i}"), "value": b64("v" * size)}} for i in range(first, first + 125)]
            post(self.member, "/v3/kv/txn", {"success": puts})
        proxy = self.proxy([self.member], "--threads=1", self.template("{{#keys}}\n{{name}}\n{{/keys}}\n", keys="/many/"))
        wait_for(self.out.exists, "the file")
        self.assertEqual(len(self.out.read_text().split()), count)
        post(self.member, "/v3/kv/deleterange", {"key": b64("/many/1"), "range_end": b64("/many0")})
        wait_for(lambda: self.out.read_text().split() == ["0"], "the deletion")
        print(peak := cluster.memory(proxy, "VmHWM"), "bytes at the peak")
        self.assertLess(peak, 9 * count * size)

    def test_excluded_keys_are_reported_and_can_be_included(self):
        for key in ("/db/a", "/db_host"):
            support.put(self.member_port, key, "v")
        text = "{{#keys}}{{name}} {{/keys}}"
        for keys, raw, expected, warns in (("/db", False, "/a ", True), ("/db", True, "/a _host ", False),
                                           ("/db/", False, "a ", False), (["/db", "/db_"], False, "a host ", False)):
            code, out, err = self.dry_run(self.template(text, keys=keys, **{"raw-prefixes": raw}))
            self.assertEqual((code, out, "/db_host" in err and "raw-prefixes" in err), (0, expected, warns))
        if os.geteuid() == 0:
            proxy = self.proxy([self.member], self.template(text, keys="/db"))
            wait_for(lambda: "/db_host are omitted" in proxy.log(), "the warning")

    @as_root
    def test_a_denied_template_is_reported_until_it_is_allowed(self):
        self.admin("put /c/pw secret")
        self.enable_auth()
        config = self.template("{{key.pw}}", keys="/c")
        self.assertIn("may not read /c", self.dry_run(config, "--user=host:pw")[2])
        proxy = self.proxy([self.member], config, "--user=host:pw")
        token = try_post(proxy.port, "/v3/auth/authenticate", {"name": "root", "password": "pw"})[1]["token"]

        def reported(field, *options):
            return "".join(item[field] for item in self.fetch(proxy.port, "/debug/templates", *options)[1]["items"])

        wait_for(lambda: reported("state") == "failing", "the failure")
        self.assertIn("hidden", reported("error"))
        self.assertIn("may not read /c", reported("error", "-H", f"Authorization: {token}"))
        self.admin("role grant-permission host read --prefix /c")
        wait_for(lambda: reported("state") == "current", "the file")
        self.assertEqual(self.out.read_text(), "secret")

    @as_root
    def test_a_denied_template_does_not_hold_back_its_group(self):
        self.enable_auth()
        files = self.scratch()
        (files / "in").write_text("{{#key.v}}{{key.v}}{{/key.v}}")
        prefixes = ["/denied", *(f"/skydns/{i}" for i in range(1, 30)), "/unreadable"]
        self.proxy([self.member], "--user=host:pw", "--max-requests-per-member=4", self.config(templates=[
            {"source": str(files / "in"), "destination": str(files / str(i)), "keys": prefix, "reload": ["true"]}
            for i, prefix in enumerate(prefixes)]))
        wait_for((files / "29").exists, "the file")
        self.admin("put /skydns/29/v new")
        wait_for(lambda: (files / "29").read_text() == "new", "the change")
        self.assertFalse((files / "0").exists() or (files / "30").exists())
        self.admin("role grant-permission host read --prefix /denied")
        wait_for((files / "0").exists, "the permitted file")

    @as_root
    def test_the_destination_keeps_its_acl(self):
        config = self.template("text", keys="/c")
        self.out.touch()
        # user::rw-, user:33:r--, group::---, mask::r--, other::---
        entries = ((1, 6, -1), (2, 4, 33), (4, 0, -1), (16, 4, -1), (32, 0, -1))
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        try:
            os.setxattr(self.out, "system.posix_acl_access", acl)
        except OSError:
            self.skipTest("the file system has no ACLs")
        self.proxy([self.member], config)
        wait_for(lambda: self.out.read_text() == "text", "the file")
        self.assertEqual(os.getxattr(self.out, "system.posix_acl_access"), acl)

    def test_a_decimal_mode_is_refused(self):
        for mode in (0o400, 0o440, 0o600, 0o640, 0o644, 0o660, 0o664, 0o711, 0o755, 0o770):
            code, _, err = self.dry_run(self.template("x", keys="/c", mode=mode))
            self.assertEqual(code, 1)
            self.assertRegex(err, rf'proxy.yaml:1: templates\[0\].mode: .*write "0{mode:o}"')
        for mode in (400, 440, 444, 500, 600, 604, 644, 755, "0640", "0416"):
            self.assertEqual(self.dry_run(self.template("x", keys="/c", mode=mode))[:2], (0, "x"), mode)

    @as_root
    def test_an_invalid_declaration_leaves_the_previous_one(self):
        support.put(self.member_port, "/c/a", "old")
        config = self.template("{{key.a}}", keys="/c")
        proxy = self.proxy([self.member], config)
        wait_for(self.out.exists, "the file")
        path = pathlib.Path(config.partition("=")[2])
        valid = json.loads(path.read_text())["templates"][0]
        invalid = {"mode": 416, "wait": 5, "max-wait": "1s", "min-keys": -1, "min-instances": 1}
        path.write_text("templates:\n" + "".join(f"- {json.dumps({**valid, name: value})}\n" for name, value in invalid.items()))
        for line, name in enumerate(invalid, 2):
            self.assertIn(name, self.assert_logs(proxy, f"{path}:{line}: templates"))
        support.put(self.member_port, "/c/a", "new")
        wait_for(lambda: self.out.read_text() == "new", "the file")

    def test_minimums(self):
        for key, tags in (("web/a", ["eu"]), ("web/b", []), ("web/admin/c", []), ("db/d", [])):
            support.put(self.member_port, f"/skydns/local/cluster/{key}", json.dumps({"host": "10.0.0.1", "tags": tags}))
        support.put(self.member_port, "/skydns/local/cluster/web/invalid", "not a record")
        for text, fields, count in (("x", {"services": ["web"]}, 2), ("x", {"services": ["web"], "tags": ["eu"]}, 1),
                                    ("x", {"services": ["web", "db"]}, 1), ("x", {"services": ["*"]}, 4), ("x", {"keys": "/skydns"}, 5),
                                    ("{{#services.web/*}}x{{/services.web/*}}", {"services": ["web"]}, 3)):
            name = "min-keys" if "keys" in fields else "min-instances"
            self.assertEqual(self.dry_run(self.template(text, **fields, **{name: count}))[0], 0)
            code, out, err = self.dry_run(self.template(text, **fields, **{name: count + 1}))
            self.assertEqual((code, out), (1, ""))
            self.assertRegex(err, f"{name} is {count + 1}, but .* is {count}")

    def test_a_missing_directory_and_rejected_declarations_are_reported(self):
        directory = self.scratch() / "services.d"
        code, out, err = cluster.command(support.PROXY, "--check-config", f"--services-dir={directory}")
        self.assertEqual(code, 1)
        self.assertIn(f"--services-dir: {directory} does not exist", out + err)
        proxy = self.proxy([self.member], f"--services-dir={directory}")
        self.assert_logs(proxy, "--services-dir does not exist")

        def rejected():
            return [item["error"] for item in self.fetch(proxy.port, "/debug/declarations")[1]["items"]]

        directory.mkdir()
        (directory / "a.yaml").write_text("services: [{name: a, prot: 1}]")
        wait_for(lambda: rejected() == [f"{directory}/a.yaml:1: services[0].prot: unknown key"], "the error")
        self.assertEqual(support.metrics(proxy.port)["gatehouse_proxy_declarations_rejected"], 1)
        self.assertEqual(cluster.command(GATEHOUSECTL, "service", "list", f"--proxy={proxy.endpoint}"), (0, "", f"Warning: {rejected()[0]}\n"))
        (directory / "a.yaml").write_text("services: [{name: a, check: none}]")
        self.expect(a="healthy")
        self.assertEqual(rejected(), [])


if __name__ == "__main__":
    support.main()
