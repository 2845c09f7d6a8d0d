#!/usr/bin/env tests/python
"""`gatehousectl rollback`."""

import select
import socket
import subprocess
import threading
import types

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, pairs, port, program, put, put_all, values, wait_for_backup
from tests.e2e.transfer_support import apply
from tests.lib.etcd_rest import b64, try_post


class Rollback(backup_support.Case):
    def rollback(self, server, revision, *flags, code=0):
        return self.ctl(server, "rollback", "app/", "--prefix", "--to-revision", revision, *flags, code=code)

    def revert(self, server, revision, *flags, code=0):
        return apply(self, server, "rollback", "app/", "--prefix", "--to-revision", revision, *flags, code=code)

    def test_previews_and_then_applies(self):
        member = self.member("--max-txn-ops=2", backup=False)
        old = max(put(member, key, "old") for key in ("app/deleted", "app/same", "app/updated", "other"))
        self.ctl(member, "del", "app/deleted")
        now = max(put(member, key, "new") for key in ("app/\x1b", "app/updated", "other"))
        before = pairs(member)
        self.assertEqual(self.rollback(member, old).splitlines()[1:], [
            r'delete  "app/\x1b": "new"', 'create  "app/deleted": "old"', 'update  "app/updated": "new" -> "old"',
            f"Would change 3 keys. To apply this, add: --yes --if-unchanged-since {now}"])
        self.assertIn("requires --if-unchanged-since", self.rollback(member, old, "--yes", code=128))
        for flags in ([], ["--yes"]):
            self.assertIn("is before the target revision", self.rollback(member, now, "--if-unchanged-since", old, *flags, code=128))
        self.assertIn("add --prefix", apply(self, member, "rollback", "app/", "--to-revision", old, code=1))
        self.assertEqual(pairs(member), before)
        self.assertIn("Changed 3 keys", self.rollback(member, old, "--yes", "--if-unchanged-since", now))
        self.assertEqual(values(member), {"app/deleted": "old", "app/same": "old", "app/updated": "old", "other": "new"})
        self.assertIn("Nothing to change", self.rollback(member, old, "--yes", "--if-unchanged-since", now))
        self.assertIn("Changed 1 key.", apply(self, member, "rollback", "other", "--to-revision", old))
        self.assertIn("future revision", self.rollback(member, 999, code=1))
        self.rollback(member, 0, code=128)

    def test_siblings_of_a_prefix_without_a_slash_are_not_changed(self):
        member = self.member(backup=False)
        old = put_all(member, {"/prod/a": "old", "/prod-eu/a": "old", "job1": "old"})
        put_all(member, {"/prod/a": "new", "job1": "new", "job2": "new"})
        self.assertIn("Changed 2 keys", apply(self, member, "rollback", "job", "--prefix", "--to-revision", old))
        words = ["rollback", "/prod", "--prefix", "--to-revision", old]
        self.assertIn("Would change 1 key", self.ctl(member, *words))
        for sibling in ("/products", "/prod-eu/new", "/prod-eu/a"):
            now = put(member, sibling, "new")
            before = pairs(member)
            for flags in ([], ["--yes", "--if-unchanged-since", now]):
                self.assertIn(f'would also change "{sibling}"; end it with a slash', self.ctl(member, *words, *flags, code=1))
            self.assertEqual(pairs(member), before)
        self.assertIn("Changed 1 key.", apply(self, member, "rollback", "/prod/", "--prefix", "--to-revision", old))

    def test_resumes_after_its_output_was_lost(self):
        member = self.member(backup=False)
        old = put(member, "app/k", "old")
        guard = f"--if-unchanged-since={put(member, 'app/k', 'bad')}"
        with open("/dev/full", "w") as full:
            done = subprocess.run([program("gatehousectl"), "--endpoints", member.endpoint, "rollback", "app/", "--prefix",
                                   f"--to-revision={old}", "--yes", guard], stdout=full,
                                  stderr=subprocess.PIPE, text=True, timeout=60, check=False)
        self.assertIn("rollback is complete", done.stderr)
        put(member, "app/later")
        self.assertIn("Nothing to change", self.rollback(member, old, "--yes", guard))
        self.assertEqual(values(member), {"app/k": "old", "app/later": "v"})

    def test_keeps_concurrent_writes_and_resumes(self):
        member = self.member(backup=False)
        wanted = {f"app/{i:04}" + "x" * 200: "old" for i in range(1000)}
        old = put_all(member, wanted)
        self.ctl(member, "del", "app/", "--prefix")

        def begin():
            """The tool blocks after some batches, because nobody reads its output."""
            tool = subprocess.Popen([program("gatehousectl"), "--endpoints", member.endpoint, "rollback", "app/", "--prefix",
                                     f"--to-revision={old}", "--yes", f"--if-unchanged-since={old + 1}"],
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT, pipesize=4096)
            self.addCleanup(tool.kill)
            self.assertTrue(any(line.startswith(b"create") for line in tool.stdout))
            return tool

        with begin() as interrupted:
            interrupted.kill()
        self.assertTrue(0 < len(pairs(member)) < len(wanted))
        put(member, min(wanted), "between")
        put(member, "app/new", "between")
        with begin() as resumed:
            put(member, max(wanted), "concurrent")
            self.assertIn(b"skipped 2 keys that another client changed", resumed.stdout.read())
        self.assertEqual(resumed.returncode, 1)
        self.assertEqual(values(member), {**wanted, min(wanted): "between", "app/new": "between", max(wanted): "concurrent"})
        self.assertIn("Would change 3 keys", self.rollback(member, old))

    def test_keeps_changes_made_after_the_preview(self):
        member = self.member(backup=False)
        old = put_all(member, {"app/a": "old", "app/b": "old"})
        previewed = put_all(member, {"app/a": "bad", "app/b": "bad", "app/c": "bad", "app/d": "bad"})
        put_all(member, {"app/a": "kept", "app/c": "kept", "app/e": "kept"})
        self.ctl(member, "del", "app/b")
        self.assertIn("skipped 3 keys", self.rollback(member, old, "--yes", "--if-unchanged-since", previewed, code=1))
        self.assertEqual(values(member), {"app/a": "kept", "app/c": "kept", "app/e": "kept"})

    def test_repeated_run_keeps_the_writes_that_it_skipped(self):
        member = self.member(backup=False)
        old = put(member, "app/a", "old")
        previewed = put(member, "app/a", "bad")
        kept = {"app/a": "kept", "app/new": "kept"}
        put_all(member, kept)
        for _ in range(2):
            self.assertIn("skipped 1 key", self.rollback(member, old, "--yes", "--if-unchanged-since", previewed, code=1))
        start_over = self.rollback(member, old).partition("add: ")[2].split()
        self.assertEqual(values(member), kept)
        self.rollback(member, old, *start_over)
        self.assertEqual(values(member), {"app/a": "old"})

    def test_leases(self):
        member = self.member(backup=False)
        for lease in (1, 2):
            call(member, "lease/grant", ID=lease, TTL=600)
            old = put(member, f"app/{lease}", lease=lease)
        call(member, "lease/revoke", ID=2)
        self.ctl(member, "del", "app/1")
        self.assertIn('"app/2": its lease no longer exists', self.revert(member, old, "--keep-leased=false"))
        self.assertEqual([pair.get("lease") for pair in pairs(member)], ["1"])
        self.revert(member, old, "--detach-expired-leases")
        self.assertEqual([pair.get("lease") for pair in pairs(member)], ["1", None])

    def test_keys_on_live_leases(self):
        member = self.member(backup=False)
        call(member, "lease/grant", ID=1, TTL=600)
        old = put(member, "app/released", lease=1)
        self.ctl(member, "del", "app/released")
        put(member, "app/held", lease=1)
        put(member, "app/mistake")
        self.assertIn("Warning: this changes 2 keys on live leases", self.rollback(member, old))
        self.assertIn("nothing was written: this changes 2 keys on live leases", self.revert(member, old, code=1))
        self.assertEqual(values(member), {"app/held": "v", "app/mistake": "v"})
        self.assertIn("Skipped 2 keys on live leases", self.revert(member, old, "--keep-leased"))
        self.assertEqual(values(member), {"app/held": "v"})
        self.revert(member, old, "--keep-leased=false")
        self.assertEqual(values(member), {"app/released": "v"})

    def test_an_interrupted_run_does_not_hide_another_accident(self):
        member = self.member(backup=False)
        old = put_all(member, {"app/a": "x" * 2000, "app/b": "old"})
        put(member, "app/a", "bad")
        self.assertIn("incomplete", self.revert(member, old, "--max-request-bytes=1000", code=1))
        put(member, "app/b", "bad")
        self.assertIn('update  "app/b"', self.rollback(member, old))

    def test_rollback_that_exceeds_the_quota(self):
        member, file = self.member("--quota-backend-bytes=8000000", backup=False), self.scratch() / "keys"
        wanted = {f"app/{i}": "x" * 2500 for i in range(1200)}  # each takes 4 KiB
        old = put_all(member, wanted)
        self.ctl(member, "del", "app/", "--prefix")
        self.ctl(member, "defrag")  # commits, so that the reported size is current
        self.assertIn("does not fit", self.rollback(member, old))
        self.assertIn("does not fit", self.revert(member, old, code=1))
        self.assertEqual((pairs(member), self.ctl(member, "alarm", "list")), ([], ""))
        self.ctl(member, "export", "app/", file, "--to-revision", old)
        self.ctl(member, "compaction", old + 1, "--physical")
        self.ctl(member, "defrag")
        apply(self, member, "import", file, "--prune")
        self.assertTrue(values(member) == wanted)

    def test_an_interrupted_run_prints_how_to_finish_it(self):
        member = self.member("--max-request-bytes=4000000", backup=False)
        old = put_all(member, {"app/a": "old", "app/b": "x" * (3 << 20)})
        put_all(member, {"app/a": "bad", "app/b": "bad"})
        guard = self.revert(member, old, "--max-request-bytes=1000", code=1).partition("run it again with ")[2].split()
        put(member, "app/later")
        self.rollback(member, old, "--yes", *guard)
        self.assertTrue(values(member) == {"app/a": "old", "app/b": "x" * (3 << 20), "app/later": "v"})

    def test_interrupted_run_whose_revision_is_compacted(self):
        member = self.member()
        old = put(member, "app/a", "x" * 2000)
        guard = f"--if-unchanged-since={put(member, 'app/a', 'bad')}"
        self.rollback(member, old, "--yes", guard, "--max-request-bytes=1000", code=1)
        later = put(member, "app/later")
        wait_for_backup(member, later)
        call(member, "kv/compaction", revision=later)
        self.assertIn("compacted", self.rollback(member, old, "--yes", guard, code=1))
        self.rollback(member, old, "--from", self.target, "--yes", guard)
        self.assertEqual(values(member), {"app/a": "x" * 2000, "app/later": "v"})

    def test_value_at_the_size_limit(self):
        member = self.member("--max-request-bytes=1000", backup=False)
        value = "x" * 1000
        while try_post(port(member), "/v3/kv/put", {"key": b64("app/k"), "value": b64(value)})[0] != 200:
            value = value[:-1]
        old = put(member, "app/k", "bad") - 1
        self.assertIn("Changed 1 key.", self.revert(member, old))
        self.assertEqual(values(member), {"app/k": value})

        def relay(listener):
            """Writes the key just before the value is sent for the second time, now without a condition."""
            with listener.accept()[0] as tool, socket.create_connection(("127.0.0.1", port(member))) as server:
                sent = b""
                while data := (source := select.select([tool, server], [], [])[0][0]).recv(1 << 16):
                    if source is tool and (sent := sent + data).count(value.encode()) == 2:
                        put(member, "app/k", "concurrent")
                        sent = b""
                    (server if source is tool else tool).sendall(data)

        previewed = put(member, "app/k", "bad")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=relay, args=(listener,), daemon=True).start()
            relayed = types.SimpleNamespace(endpoint=f"127.0.0.1:{listener.getsockname()[1]}")
            self.assertIn('undo    "app/k"', self.rollback(relayed, old, "--yes", "--if-unchanged-since", previewed, code=1))
        self.assertEqual(values(member), {"app/k": "concurrent"})

    def test_from_a_backup_through_a_proxy_as_a_restricted_user(self):
        member = self.member()
        wanted = {f"app/{i}": str(i) for i in range(60)}
        old = put_all(member, wanted)
        self.ctl(member, "del", "app/", "--prefix")
        call(member, "kv/compaction", revision=old + 1)
        self.enable_auth(member)
        wait_for_backup(member, old)
        proxy, work = self.proxy([member.endpoint]), self.scratch()
        self.assertIn("read it from a backup with --from", self.rollback(proxy, old, "--user=app:pw2", code=1))
        self.rollback(proxy, old, "--user=app:pw2", "--from", self.target, "--work-dir", work, "--yes", "--if-unchanged-since", old + 1)
        self.assertEqual(list(work.iterdir()), [])
        self.assertIn("permission denied", self.ctl(proxy, "--user=app:pw2", "rollback", "x", "--to-revision", old, code=1))
        self.ctl(member, "--user=root:pw", "auth", "disable")
        self.assertEqual(values(member), wanted)


if __name__ == "__main__":
    support.main()
