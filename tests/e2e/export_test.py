#!/usr/bin/env tests/python
"""`gatehousectl export` and `import`. GATEHOUSE_SEED repeats a round trip."""

import gzip
import json
import os
import random
import re
import subprocess

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, pairs, program, put, put_all, values, wait_for_backup
from tests.e2e.transfer_support import apply
from tests.lib import cluster, go_cases, seeds
from tests.lib.etcd_rest import b64

CONTROL = "[\x00-\x09\x0b-\x1f\x7f-\x9f]"


class Export(backup_support.Case):
    def setUp(self):
        super().setUp()
        self.file = self.scratch() / "keys.jsonl"

    def export(self, server, *flags, prefix="app/"):
        self.ctl(server, "export", prefix, self.file, *flags)
        return self.file.read_text()

    def load(self, server, content, *flags, code=0):
        self.file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.ctl(server, "import", self.file, *flags, code=code)

    def prune(self, server, content, *flags, code=0):
        self.file.write_text(content)
        return apply(self, server, "import", self.file, "--prune", *flags, code=code)

    def round_trip(self, source, destination):
        rng = random.Random(seeds.announce())

        def data():
            text = "".join(rng.choices('ab/"\\\r\n\t é😀\u2028\ufeff\ufffd\x1b\x9b\0', k=rng.randrange(9)))
            return rng.choice([text.encode(), rng.randbytes(rng.randrange(40))])

        put_all(source, {data() or b"\0": data() for _ in range(12_000)} | {b"\xff\xff": rng.randbytes(1 << 20)})
        put(destination, "stale")
        text = self.export(source, prefix="")
        self.assertNotRegex(text + self.prune(destination, text), CONTROL)
        self.assertTrue(values(destination) == values(source))
        self.assertTrue(self.export(destination, prefix="").split("\n")[1:] == text.split("\n")[1:])
        self.assertIn("Nothing to change", self.load(destination, text))
        snapshot = self.scratch() / "db"
        self.ctl(source, "snapshot", "save", snapshot)
        self.assertTrue(self.export(source, "--from", snapshot, prefix="") == text)

    def test_round_trip(self):
        self.round_trip(self.member(backup=False), self.member("--max-txn-ops=60", backup=False))

    @go_cases.needs_go
    def test_round_trip_on_etcd(self):
        servers = [self.members(1, backup=False)[0] for _ in range(2)]
        for server in servers:
            server.argv[0] = str(cluster.server_binary(cluster.ETCD_37))
        cluster.start_together(*servers)
        self.round_trip(*servers)
        _, text, _ = cluster.command(cluster.oracle_go_bin() / "etcdctl", "--endpoints", servers[0].endpoint,
                                     "get", "", "--prefix", "-wjson")
        self.ctl(servers[1], "del", "", "--prefix")
        self.load(servers[1], text, "--yes")
        self.assertTrue(values(servers[0]) == values(servers[1]))

    def test_file_and_sources(self):
        member = self.member()
        put_all(member, {"app/a": "é<\n", b"app/\xff": "\x1b", "other": ""})
        self.file.touch(0o644)
        text = self.export(member)
        self.assertEqual(text.splitlines(), [
            '{"format":"gatehouse-export","version":1,"prefix":"app/","revision":2}', r'{"key":"app/a","value":"é<\n"}',
            '{"key_base64":"YXBwL/8=","value_base64":"Gw=="}', '{"end":true,"keys":2}'])
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.ctl(member, "export", "app/", "-"), text + "Exported 2 keys at revision 2.\n")
        wait_for_backup(member, put(member, "app/a", "later"))
        snapshot, work = self.scratch() / "db", self.scratch()
        self.ctl(member, "snapshot", "save", snapshot)
        snapshot.write_bytes(gzip.compress(snapshot.read_bytes()))
        for source in ([], ["--from", self.target], ["--from", snapshot]):
            self.assertIn("later", self.export(member, *source))
            self.assertEqual(self.export(member, *source, "--to-revision=2", "--work-dir", work), text)
            self.ctl(member, "export", "app/", self.file, *source, "--to-revision=9", code=1)
        self.tool("export", "", snapshot, "--from", snapshot, code=128)
        snapshot.write_bytes(b"")
        self.tool("export", "", self.file, "--from", snapshot, "--skip-hash-check", code=1)
        self.assertEqual([each.read_text() for each in (*self.file.parent.iterdir(), *work.iterdir())], [text])

    def test_preview_move_and_prune(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "1", "app/sub/b": "2", "new/a": "0", "new/extra": "x"})
        text, before = self.export(member), values(member)
        self.assertEqual(self.load(member, text, "--dest-prefix=new/", "--prune").splitlines()[1:], [
            'update  "new/a": "0" -> "1"', 'delete  "new/extra": "x"', 'create  "new/sub/b": "2"',
            "Would change 3 keys. To apply this, add: --yes --if-unchanged-since 2"])
        for prefix in ("", "new/", "app/typo"):
            self.prune(member, text, f"--prefix={prefix}", "--dest-prefix=new/", code=128)
        self.prune(member, text, "--dest-prefix=", code=128)
        self.assertIn("ends with a slash", self.load(member, text, "--dest-prefix=new", "--yes", code=128))
        self.assertIn("requires --if-unchanged-since", self.load(member, text, "--dest-prefix=new/", "--yes", "--prune", code=128))
        self.assertEqual(values(member), before)
        subprocess.run([program("gatehousectl"), "--endpoints", member.endpoint, "import", "-", "--dest-prefix=new/", "--yes"],
                       input=text.encode(), env=self.environment, capture_output=True, timeout=60, check=True)
        self.assertEqual(values(member), before | {"new/a": "1", "new/sub/b": "2"})
        self.prune(member, text, "--prefix=app/sub/", "--dest-prefix=new/")
        self.assertEqual(values(member), {"app/a": "1", "app/sub/b": "2", "new/b": "2"})

    def test_keeps_concurrent_writes_when_repeated(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "file", "app/b": "file"})
        text = self.export(member)
        for flags in ([], ["--prune"]):
            previewed = put_all(member, {"app/a": "bad", "app/b": "bad"})
            put_all(member, {"app/a": "kept", "app/c": "kept"})
            for _ in range(2):
                self.assertIn("another client changed", self.load(member, text, *flags, "--yes", "--if-unchanged-since", previewed, code=1))
            self.assertEqual(values(member), {"app/a": "kept", "app/b": "file", "app/c": "kept"})

    def test_an_old_conflict_does_not_hide_later_changes(self):
        member = self.member(backup=False)
        wanted = {"app/a": "file", "app/b": "file", "app/c": "file"}
        old = put_all(member, wanted)
        self.export(member)
        for command in (["import", self.file], ["import", self.file, "--prune"], ["rollback", "app/", "--prefix", "--to-revision", old]):
            previewed = put(member, "app/a", "bad")
            put(member, "app/a", "concurrent")
            self.ctl(member, *command, "--yes", "--if-unchanged-since", previewed, code=1)
            put_all(member, {"app/a": "file", "app/b": "bad"})
            self.ctl(member, "del", "app/c")
            preview = self.ctl(member, *command)
            self.assertIn("Would change 2 keys", preview)
            self.assertEqual(values(member), {"app/a": "file", "app/b": "bad"})
            self.ctl(member, *command, *preview.partition("add: ")[2].split())
            self.assertEqual(values(member), wanted)

    def test_incomplete_file_deletes_nothing(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "1", "app/b": "2"})
        text = self.export(member).rstrip()
        put_all(member, {"app/a": "new", "app/extra": ""})
        before, lines = pairs(member), text.splitlines()
        damaged = [text[:i] for i in range(len(text))] + [text[i:] for i in range(1, len(text), 7)]
        damaged += ["\n".join(lines[:i] + lines[i + 1:]) for i in range(len(lines))]
        for content in (*damaged, text.replace("app/b", "app/a"), text.replace("app/b", "b"), text + text):
            self.prune(member, content, code=3)
        self.assertIn("truncated", self.load(member, "\n".join(lines[:-1]), "--yes", code=3))
        self.assertEqual(pairs(member), before)
        self.prune(member, text)
        self.assertEqual(values(member), {"app/a": "1", "app/b": "2"})

    def test_edited_and_malformed_files(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "x😀" * 50_000, "app/b": "line\r\n", "app/c": ""})
        text, before = self.export(member), pairs(member)
        pretty = "\n".join(json.dumps(dict(reversed(json.loads(line).items())), indent=2) for line in text.splitlines())
        for content in (text.replace("\n", "\r\n"), text.replace("\n", "\n \n\n"), pretty, "\n".join(reversed(text.splitlines())),
                        *(("\ufeff" + text).encode(name) for name in ("utf-8", "utf-16-le", "utf-16-be"))):
            self.assertIn("Nothing to change", self.load(member, content, "--prune"))
        valid = b"".join(b'{"key":"k%d","value":""}\r\n' % i for i in range(300))
        for line, cause in {
            b'{"key":"x"}': '"value" is missing', b'{"key":"x","value":1}': "must be a string", b'{"key":"","value":""}': "empty",
            b'{"key":"x","value":{}}': "must be strings", b'{"key":"x","value":""': "invalid JSON", b"\0": "invalid JSON",
            b'{"key":"x","value":"\xe9"}': "UTF-8", rb'{"key":"x","value":"\udc00"}': "", b'{"key":"x","key":"y"}': "twice",
            b'{"key":"x","value_base64":"!"}': "base64", b'{"key":"k0","value":""}': "also on line 1", b"[" * 9999: "deeply",
            rb'{"key":"x","value":"","\u001b":1}': r'x1b" is unknown', b'[{"key":"x","value":"test"}]': "consul",
        }.items():
            self.assertRegex(self.load(member, valid + line + b'\n{"key":"z","value":""}', "--yes", code=3), f"line 301: .*{cause}")
        self.assertIn("compressed", self.load(member, gzip.compress(valid), "--yes", code=3))
        self.assertTrue(pairs(member) == before)

    def test_other_formats(self):
        member = self.member(backup=False)
        consul = json.dumps([{"key": "b", "flags": 2**64 - 1, "value": b64(b"\xff")}, {"key": "a/", "flags": 0, "value": ""}], indent="\t")
        self.assertIn("flags of 1 key", self.load(member, consul, "--dest-prefix=c/", "--yes"))
        get = ("get", "c/", "--prefix", "-wjson")
        etcdctl = self.ctl(member, *get)
        self.load(member, etcdctl, "--prefix=c/", "--dest-prefix=e/", "--yes")
        self.assertIn("--keys-only", self.load(member, self.ctl(member, *get, "--keys-only"), "--yes", code=3))
        for content in (consul, etcdctl, "[]"):
            self.assertIn("complete export", self.prune(member, content, code=3))
        self.assertEqual(values(member), {"c/a/": "", "c/b": "\xff", "e/a/": "", "e/b": "\xff"})

    def test_arrays(self):
        member = self.member(backup=False)
        self.load(member, json.dumps([{"key": "app/a", "flags": 0, "value": "dGVz\r\ndA==\n"}]), "--yes")
        self.assertEqual(values(member), {"app/a": "test"})
        header, entry, end = map(json.loads, self.export(member).splitlines())
        self.load(member, json.dumps([header, entry, end]), "--prune", "--exit-code")
        for objects in ([entry, header, end], [header, entry]):
            self.load(member, json.dumps(objects), "--yes", code=3)

    def test_text_in_an_array_is_not_decoded(self):
        member = self.member(backup=False)
        port = {"key": "/app/port", "value": "8080"}
        ports = [{"key": f"/app/{number}", "value": number} for number in ("1443", "1445", "8080")]  # two decode to UTF-8
        ambiguous = [{"key": "/app/token", "value": b64("ab")}]  # the text itself may be base64
        for objects in ([port], ports, ambiguous, [port, *ambiguous, {"key": "/app/empty", "value": ""}]):
            self.assertRegex(self.load(member, json.dumps(objects), "--yes", code=3), 'one object on each line.*"flags":0')
        self.assertEqual(values(member), {})
        self.load(member, json.dumps(port), "--yes")
        encoded = {"a": "text", "b": "abc", "binary": "\xff\xfe\xfd"}
        self.load(member, json.dumps([{"key": key, "flags": 0, "value": b64(value.encode("latin-1"))} for key, value in encoded.items()]), "--yes")
        self.load(member, json.dumps([{"key": "marked", "flags": 0, "value": "8080"}]), "--yes")
        self.assertEqual(values(member), {"/app/port": "8080", "marked": "\xf3O4", **encoded})

    def test_preview_says_when_it_omits_differences(self):
        member, gap = self.member(backup=False), "x" * 200
        for wanted, more in ((f"{gap}1{gap}0{gap}0", False), (f"{gap}1{gap}1{gap}1", True), (f"{gap}1{gap}0{gap}0 longer", True)):
            for other_lines in ("", "\nsame\n"):
                put(member, "k", f"{gap}0{gap}0{gap}0{other_lines}")
                preview = self.load(member, json.dumps({"key": "k", "value": wanted + other_lines}))
                self.assertEqual("more differences" in preview, more, preview)

    def test_a_run_without_a_preview_prints_how_to_repeat_it(self):
        member = self.member(backup=False)
        text = "".join(json.dumps({"key": key, "value": "file"}) + "\n" for key in "ab")
        guard = re.findall("run it again with (.*)", self.load(member, text, "--yes"))[0].split()
        put(member, "a", "later")
        self.assertIn('skip    "a"', self.load(member, text, "--yes", *guard, code=1))
        self.assertEqual(values(member), {"a": "later", "b": "file"})

    def test_preview_shows_late_differences_and_siblings_are_not_pruned(self):
        member, long = self.member(backup=False), "x" * 200
        put_all(member, {"app/a": long + "new", "app/b": f"{long}1\n{long}2\n"})
        text = self.export(member, prefix="app")
        put_all(member, {"prod/a": long + "old", "prod/b": f"{long}3\n{long}4\n", "prod/extra": ""})
        preview = self.load(member, text, "--dest-prefix=prod", "--prune")
        self.assertRegex(preview, '(?s)xold".*xnew".*x3".*x4".*x1".*x2"')
        self.assertNotIn("Warning", preview)
        put_all(member, {"prod-eu/a": "", "prod-eu/b": "", "products": ""})
        before = pairs(member)
        self.assertIn('would also delete "prod-eu/a"', self.load(member, text, "--dest-prefix=prod", "--prune", code=1))
        self.assertIn('would also delete "prod-eu/a"', self.prune(member, text, "--dest-prefix=prod", code=1))
        self.assertIn('double slash; add --prefix "app/"', self.prune(member, text, "--dest-prefix=prod/", code=3))
        self.assertEqual(pairs(member), before)
        self.prune(member, text, "--prefix=app/", "--dest-prefix=prod/")
        self.assertEqual(set(values(member)), {"app/a", "app/b", "prod/a", "prod/b", "prod-eu/a", "prod-eu/b", "products"})

    def test_oversized_value_writes_nothing(self):
        servers = [self.members(1, "--max-request-bytes=100000", backup=False)[0] for _ in range(2)]
        servers[1].argv[0] = str(cluster.server_binary(cluster.ETCD_34))
        cluster.start_together(*servers)
        small = "".join(json.dumps({"key": f"a{i}", "value": ""}) for i in range(200))
        for server in servers:
            revision = put(server, "z")
            for size, flags in ((100_000, []), (100_000, ["--yes"]), (3_000_000, [])):
                output = self.load(server, small + json.dumps({"key": "z", "value": "x" * size}), *flags, code=1 if flags else 0)
                self.assertRegex(output, '"z" .* is too large')
            fitting = json.dumps({"key": "z", "value": "x" * 99_970})
            self.load(server, fitting)
            self.assertEqual(put(server, "z"), revision + 1)
            self.load(server, fitting, "--yes")

    def test_a_past_revision_hides_no_difference(self):
        member = self.member(backup=False)
        previewed = put(member, "app/a", "file")
        text = self.export(member)
        put(member, "app/a", "other")
        self.load(member, text, "--yes", "--if-unchanged-since", previewed, code=1)
        self.load(member, text, "--exit-code", code=7)
        self.load(member, text, "--exit-code", "--if-unchanged-since", previewed, code=128)

    def test_configuration_in_git_as_printed(self):
        member, work = self.member(backup=False), self.scratch()
        section = (cluster.ROOT / "docs/reference/backup.md").read_text().partition("## Configuration in Git")[2]
        start, script = re.findall(r"```sh ignore\n(.*?)```", section, re.DOTALL)
        (work / "sync.sh").write_text(script)
        environment = {"PATH": f"{program('gatehousectl').resolve().parent}:{os.environ['PATH']}", "HOME": str(self.scratch()),
                       "ETCDCTL_ENDPOINTS": member.endpoint, "ETCDCTL_DIAL_TIMEOUT": "20s", "ETCDCTL_COMMAND_TIMEOUT": "20s"}

        def shell(line, code=0):
            done = subprocess.run(["sh", "-ec", line], cwd=work, env=environment, capture_output=True, text=True, timeout=120, check=False)
            self.assertEqual(done.returncode, code, done.stdout + done.stderr)
            self.assertNotIn("secret", done.stdout + done.stderr)

        def merge(ours, theirs, code=0):
            shell(f"git checkout -B side; sed -i '{theirs}' app.jsonl; git commit -am theirs; git checkout main; "
                  f"sed -i '{ours}' app.jsonl; git commit -am ours; git merge --no-edit side", code)

        wanted = {f"/app/{name}": "secret" for name in "bcde"}
        put_all(member, wanted)
        shell(start + "git init -b main; git config user.name test; git config user.email test@example.com; git add .; git commit -m start")
        shell("sh sync.sh check; sh sync.sh apply")
        shell(r"sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' app.jsonl; sh sync.sh check; git checkout app.jsonl")
        merge('1i{"key":"/app/a","value":"secret"}', '$a{"key":"/app/f","value":"secret"}')
        put_all(member, {"/app/b": "secret drift", "/app/stray": "secret"})
        shell("sh sync.sh check", 7)
        shell("sh sync.sh apply; sh sync.sh check")
        wanted |= {"/app/a": "secret", "/app/f": "secret"}
        self.assertEqual(values(member), wanted)
        merge('1i{"key":"/app/x","value":"secret 1"}', '$a{"key":"/app/x","value":"secret 2"}')
        shell("sh sync.sh apply", 3)
        shell("git reset --hard HEAD~2")
        merge("1s/secret/secret 1/", "1s/secret/secret 2/", code=1)
        shell("sh sync.sh apply", 3)
        shell(": > app.jsonl; sh sync.sh apply", 1)
        self.assertEqual(values(member), wanted)

    def test_leases(self):
        member = self.member(backup=False)
        call(member, "lease/grant", ID=31, TTL=600)
        put(member, "app/lock", lease=31)
        self.assertIn("Not pruning 1 key", self.prune(member, self.export(member)))
        text = self.export(member, "--include-leased")
        self.load(member, text, "--dest-prefix=new/", "--yes", code=1)
        self.load(member, text, "--dest-prefix=new/", "--yes", "--keep-leased=false")
        self.assertEqual([pair["lease"] for pair in pairs(member)], ["31", "31"])
        call(member, "lease/revoke", ID=31)
        self.assertIn("lease no longer exists", self.load(member, text, "--yes"))
        self.assertEqual(pairs(member), [])
        self.load(member, text, "--yes", "--detach-expired-leases")
        self.assertEqual(values(member), {"app/lock": "v"})

    def test_restricted_user_through_a_proxy(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "1", "secret/a": "2"})
        self.enable_auth(member)
        proxy, user = self.proxy([member.endpoint]), "--user=app:pw2"
        text = self.export(proxy, user)
        self.assertIn("permission denied", self.ctl(proxy, user, "export", "", "-", code=1))
        self.assertIn("permission denied", self.load(proxy, text, user, "--dest-prefix=secret/", code=1))
        self.assertIn("Changed 1 key", self.load(proxy, text, user, "--dest-prefix=app/copy/", "--yes"))
        self.assertIn('delete  "app/copy/a"', self.load(proxy, text, user, "--yes", "--if-unchanged-since=3", "--prune"))

    def test_changes_does_not_take_etcdctls_abbreviation(self):
        self.assertEqual(self.tool("ch", "--help"), self.tool("check", "--help"))


if __name__ == "__main__":
    support.main()
