#!/usr/bin/env tests/python
"""Every secret gets a marked value, which must appear in no output, log, page, data directory or backup."""

import json
import re
import subprocess

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, basic, fetch
from tests.e2e.route_tables_test import get_paths
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import b64
from tests.lib.s3_server import S3Server

MARK = "MarkedSecret"
MEMBER = cluster.server_binary(cluster.OURS)
DEBUG_PAGES = ("", "connections", "declarations", "mirrors", "services", "templates", "upstreams", "vars", "watchers")


class Secrets(AuthCase):
    def assert_clean(self, place: object, text: str, *more: str) -> None:
        with self.subTest(place):
            self.assertEqual([line[:600] for line in text.splitlines() if any(each in line for each in (MARK, *more))], [])

    def test_these_tests_know_every_secret_flag(self) -> None:
        manual = "".join((cluster.ROOT / f"docs/reference/{page}.md").read_text() for page in ("flags", "commands"))
        self.assertEqual(set(re.findall(r"--([\w-]*(?:password|secret|jwt)[\w-]*)", manual)),
                         {"password", "discovery-password", "dest-password", "new-user-password", "no-password", "auth-jwt-token"})

    def test_a_running_cluster(self) -> None:
        home, store = self.scratch(), S3Server()
        self.addCleanup(store.stop)
        (home / "key").write_text(MARK * 3)
        verbose = ("--log-level=debug", "--audit-log=stderr", "--audit-log-reads", "--enable-v2")
        admin = self.users(*verbose, f"--auth-token=jwt,sign-method=HS256,priv-key={home}/key", "--warning-apply-duration=1ns",
                           "--warning-unary-request-duration=1us")
        member = admin.member
        member.environment |= store.environment | {"AWS_SECRET_ACCESS_KEY": MARK, "AWS_SESSION_TOKEN": MARK,
                                                   "ETCD_BACKUP_TO": "s3://backups/a", "ETCD_DISCOVERY_PASSWORD": MARK}
        member.argv.append(f"--discovery-user=name:{MARK}")
        admin.restart()
        admin.as_root("auth/user/add", name="marked", password=MARK)
        admin.as_root("auth/user/grant", user="marked", role="root")
        checks = [{"name": path, "http": f"/{path}", "headers": {"Authorization": MARK}} for path in ("health", "services")]
        port = int(member.endpoint.rpartition(":")[2])
        (home / "web.yaml").write_text(json.dumps({"services": [{"name": "web", "port": port, "address": "127.0.0.1", "checks": checks}]}))
        (home / "config").write_text(json.dumps({"routes": [{"name": "r", "hosts": ["r"], "user": "app", "password": MARK}]}))
        proxy = self.proxy([member.endpoint], *verbose, f"--user=marked:{MARK}", "--mirror=/", f"--services-dir={home}",
                           f"--config-file={home}/config")
        (home / "config").write_text((home / "config").read_text().replace(MARK, f"{MARK}2"))

        for words in (f"user add a:{MARK}", f"user add b --new-user-password={MARK}", f"user add a:{MARK}", "doctor", "user get a -w json",
                      f"user add long:{MARK * 9}", f"snapshot save {member.directory}/snapshot", "service list --cluster --state=all",
                      f"get k --auth-jwt-token={MARK}", f"make-mirror {member.endpoint} --dest-user=app --dest-password={MARK}"):
            _, out, err = cluster.command(GATEHOUSECTL, "--debug", f"--endpoints={proxy.endpoint}", f"--user=marked:{MARK}", *words.split())
            self.assert_clean(words, out + err)
        admin.as_root("auth/user/changepw", name="b", password=MARK)
        token = admin.login("root")["authorization"]
        derived = (token, b64(f"marked:{MARK}"), b64(f"app:{MARK}"))
        for server in (member, proxy):
            self.client(server.endpoint, {"token": token}).watch().create("/k")
            for path in (*(each for each in get_paths() if "wait=" not in each), *(f"/debug/{page}" for page in DEBUG_PAGES)):
                for headers in (basic("marked", MARK), basic("app", MARK), {"Authorization": MARK}, {"Authorization": token}):
                    if "start_revision" not in path:
                        self.assert_clean((server.name, path), fetch(server.endpoint, path, headers)[1], *derived)

        revision = admin.put("/k", "v")
        wait_for(lambda: support.metrics(port, "/metrics")["gatehouse_backup_revision"] >= revision, "the backup")
        # The backup is compressed, so it is searched after a restore too.
        restore = self.daemon(GATEHOUSECTL, "backup", "restore", "s3://backups/a", "--data-dir=data", environment=member.environment, name="restore")
        self.assertEqual(restore.process.wait(60), 0)
        proxy.stop()
        member.stop()
        self.assert_clean("the bucket", repr(store.objects), *derived)
        files = [file for daemon in self.daemons for file in daemon.directory.rglob("*") if file.is_file()]
        self.assertIn(".wal", {file.suffix for file in files})
        for file in files:
            self.assert_clean(file, file.read_bytes().rstrip(b"\0").decode("latin-1"), *derived)

    def test_mistaken_settings(self) -> None:
        """Each program also gets a missing file, so that it ends before it opens a socket."""
        home = self.scratch()
        url = f"https://127.0.0.1:{cluster.free_port()}"
        missing = {"cert-file": "missing", "key-file": "missing"}
        programs = (([MEMBER], "ETCD_", "discovery-", missing | {"listen-client-urls": url, "advertise-client-urls": url}),
                    ([support.PROXY], "GATEHOUSE_PROXY_", "", missing | {"endpoints": url}),
                    ([GATEHOUSECTL, "get", "k"], "ETCDCTL_", "", {"cacert": "missing", "endpoints": url}))

        def run(argv: list[object], environment: dict[str, str], case: object) -> None:
            done = subprocess.run(list(map(str, argv)), env=environment, cwd=home, input="", capture_output=True, text=True, timeout=20, check=False)
            self.assert_clean((argv[0], case), done.stdout + done.stderr)

        for program, prefix, group, fatal in programs:
            argv = [*program, *(f"--{name}={value}" for name, value in fatal.items())]
            for name, value in ((f"{group}user", f"a:{MARK}"), (f"{group}user", f":{MARK}"), (f"{group}password", MARK),
                                (f"{group}pasword", MARK), ("auth-jwt-token", MARK)):
                flag, variable = f"--{name}={value}", {prefix + name.upper().replace("-", "_"): value}
                for flags, environment in (([flag], {}), ([], variable), ([flag], variable), ([f"--{name}", value], {}), ([f"-{flag}"], {}),
                                           ([flag[1:]], {}), (["--help"], variable)):
                    run([*argv, *flags], environment, (flags, environment))
                for text in (value, f"[{value}]", f'"{value}" x', f"*{value}", f"{value}\n{name}: {value}") if program[0] != GATEHOUSECTL else ():
                    (home / "config").write_text("".join(f"{key}: {each}\n" for key, each in (fatal | {name: text}).items()))
                    run([*program, "--config-file=config"], {}, (name, text))


if __name__ == "__main__":
    support.main()
