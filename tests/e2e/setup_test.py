"""gatehouse-setup's bundles and docs/production.md. Each host is a loopback address, with a directory in place of /etc."""

import contextlib
import ipaddress
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess

import yaml

from tests.e2e import pki, support
from tests.e2e.cert_command_test import CA
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

# The ports are fixed, so concurrent runs differ in their addresses, unless recorded certificates name them.
NETWORK = ipaddress.ip_address(os.environ.get("GATEHOUSE_TEST_HOSTS") or ipaddress.ip_address("127.64.0.0") + os.getpid() % 2**20 * 8)
*HOSTS, EXTRA = (str(NETWORK + index) for index in range(1, 5))
MEMBER = cluster.server_binary(cluster.OURS)
S3_SECRET = "made-up-secret"


class SetupCase(support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.home = self.scratch()
        self.output = ""
        (self.home / "bin").mkdir()
        # Records the command lines, to search them for secrets.
        self.program("gatehousectl", f'echo "$*" >> {self.home}/argv; exec {GATEHOUSECTL} "$@"')
        self.program("gatehouse-member", f'exec timeout 100 {MEMBER} "$@"')
        self.program("gatehouse-proxy", f'exec {support.PROXY} "$@"')
        self.program("gatehouse-setup", f'exec {cluster.ROOT}/packaging/gatehouse-setup "$@"')
        (self.home / "s3.env").write_text(f"AWS_SECRET_ACCESS_KEY={S3_SECRET}\n")

    def program(self, name: str, script: str) -> None:
        (self.home / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.home / "bin" / name).chmod(0o755)

    def sh(self, script: str, code: int | None = 0, host: str = HOSTS[0]) -> str:
        environment = {"PATH": f"{self.home}/bin:{os.environ['PATH']}", "GATEHOUSE_SETUP_ETC": str(self.home / host)}
        done = subprocess.run(["sh", "-ec", script], cwd=self.home, env=environment, text=True, umask=0, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertIn(code, (None, done.returncode), f"{script}\n{done.stdout}")
        self.output += done.stdout
        return done.stdout

    def bundles(self, flags: str = "", directory: str = "cluster") -> None:
        self.sh(f"gatehouse-setup --bundles {directory} {' '.join(HOSTS)} --backup-to={self.home}/backup --settings s3.env {flags}")

    def install(self, host: str = HOSTS[0], code: int = 0) -> None:
        self.sh(f"gatehouse-setup --install - < cluster/{host}.tar", code, host)

    def settings(self, unit: str, host: str = HOSTS[0]) -> dict[str, str]:
        return dict(re.findall(r"^(\w+)=(.*)", (self.home / host / f"default/gatehouse-{unit}").read_bytes().decode(), re.MULTILINE))

    def proxy_setting(self, name: str) -> str:
        return yaml.safe_load((self.home / HOSTS[0] / "gatehouse/proxy.yaml").read_text())[name]

    def files(self, directory: str) -> dict[pathlib.Path, bytes]:
        return {file: file.read_bytes() for file in (self.home / directory).rglob("*") if file.is_file()}


class Mistakes(SetupCase):
    def test_bad_arguments_write_nothing(self) -> None:
        self.sh(f"echo 'key = {S3_SECRET}' > ini; echo ETCD_NAME=a > copied")
        for words, text in (("", "addresses"), ("127.0.0.1 127.0.0.1", "twice"), ("127.0.0.1 ''", "IPv4"), ("127.0.0.256", "IPv4"),
                            ("127.0.0.1 --backup-to relative", "absolute"), ("127.0.0.1 --ca-cert ''", "needs a value"),
                            ("127.0.0.1 --force", "cannot be used"), ("127.0.0.1 --settings ini", "line 1"),
                            ("127.0.0.1 --settings copied", "ETCD_NAME")):
            self.assertIn(text, self.sh(f"gatehouse-setup --bundles cluster --backup-to /b {words}", 1))
        for name in ("ETCD_PEER_CERT_ALLOWED_CN", "ETCD_QUOTA_BACKEND_BYTE", "GATEHOUSE_PROXY_LOG_LEVEL"):
            self.sh(f"echo {name}={S3_SECRET} > bad")
            self.assertIn(name[:16], self.sh("gatehouse-setup --bundles cluster --backup-to /b --settings bad 127.0.0.1", 1))
        self.assertIn("outside", self.sh("GATEHOUSE_SETUP_ETC= gatehouse-setup --bundles cluster --backup-to /tmp/b 127.0.0.1", 1))
        self.assertIn("without --bundles", self.sh("gatehouse-setup --backup-to /b 127.0.0.1", 1))
        self.assertEqual(self.files("cluster") | self.files(HOSTS[0]), {})
        self.assertNotIn(S3_SECRET, self.output)

    def test_settings_as_editors_save_them(self) -> None:
        for text, cause in ((b"# a\rAWS_REGION=a # b", "line 2: put the comment"), (b'AWS_REGION="a"\t# b', "comment"),
                            (b"AWS_REGION= # b", "comment"), ("# a\nAWS_REGION=a".encode("utf-16-le"), "UTF-16")):
            (self.home / "bad").write_bytes(text)
            self.assertIn(cause, self.sh("gatehouse-setup --bundles cluster --backup-to /b --settings bad 127.0.0.1", 1))
        (self.home / "s3.env").write_bytes(b'# note\rAWS_REGION=a#b \r export AWS_PROFILE="c #d"\r')
        self.bundles()
        self.install()
        self.assertEqual([self.settings("member")[name] for name in ("AWS_REGION", "AWS_PROFILE")], ["a#b", '"c #d"'])

    def test_repeated_steps_and_wrong_bundles(self) -> None:
        (self.home / "s3.env").write_bytes(b"\xef\xbb\xbfexport AWS_REGION=here\r\n\r\n# note\r\nAWS_PROFILE=last")
        self.bundles()
        self.install()
        first = self.settings("member")
        self.assertEqual((first["AWS_REGION"], first["AWS_PROFILE"]), ("here", "last"))
        self.sh(f"echo ETCD_DATA_DIR=$PWD/edited >> {HOSTS[0]}/default/gatehouse-member")
        before = self.files(HOSTS[0])
        self.sh("mkdir offline; mv cluster/pki/*ca.key offline; gatehouse-setup --bundles cluster")
        self.install()
        self.assertIn("certificates are unchanged", self.output)
        self.assertIn("run --init", self.sh(f"gatehouse-setup --bundles cluster {' '.join(HOSTS)} {EXTRA}", 1))
        self.assertIn("belongs to", self.sh(f"gatehouse-setup --bundles cluster {' '.join(reversed(HOSTS))}", 1))
        self.bundles("192.0.2.77", "other")
        self.sh(f"head -c 9000 cluster/{HOSTS[0]}.tar > short; sed s/periodic/periodik/ cluster/{HOSTS[0]}.tar > changed")
        self.sh(f"mkdir parts; tar -xf cluster/{HOSTS[0]}.tar -C parts; cd parts; echo 9 > withdrawals; tar -cf ../undone -- *")
        for bundle, text in ((f"other/{HOSTS[0]}.tar", "another cluster"), (f"cluster/{HOSTS[1]}.tar", "or member"), ("-", "damaged"),
                             (f"cluster/{HOSTS[0]}.tar --force", "cannot be used"),
                             ("undone", "damaged"),
                             ("other/192.0.2.77.tar", "not an address of this host"), ("short", "damaged"), ("changed", "damaged")):
            self.assertIn(text, self.sh(f"gatehouse-setup --install {bundle}", 1))
        for words in (HOSTS[0], "--local 1"):
            self.assertIn("from a bundle", self.sh(f"gatehouse-setup --force {words}", 1))
        self.assertIn("install its package", self.sh(f"rm bin/gatehouse-member; gatehouse-setup --install cluster/{HOSTS[0]}.tar", 1))
        self.assertEqual(self.files(HOSTS[0]), before)

    def test_settings_apply_only_to_a_first_installation(self) -> None:
        host = HOSTS[0]
        bundles = f"gatehouse-setup --bundles cluster --backup-to /b --settings s3.env {host}"
        both = f"{bundles}; gatehouse-setup --install cluster/{host}.tar"
        self.assertRegex(self.sh(f"echo ETCD_QUOTA_BACKEND_BYTES=8GB >> s3.env; {both}", 1), "(?s)nothing was installed.*8GB")
        self.assertEqual(self.files(host), {})
        (self.home / "s3.env").write_text(f"ETCD_QUOTA_BACKEND_BYTES=\nETCD_WAL_DIR={self.home}/wal\nECTD_A=1\n")
        self.assertIn("spelling of ECTD_A", self.sh(both))
        self.assertEqual(self.settings("member")["AWS_SECRET_ACCESS_KEY"], S3_SECRET)
        self.assertIn(f"ReadWritePaths=/b {self.home}/wal\n", self.sh(f"cat {host}/systemd/system/*/*"))
        self.sh(f"""cd {host}; echo ETCD_CLIENT_CRL_FILE=/crl >> default/gatehouse-member; echo alerting: >> gatehouse/prometheus.yml
            echo GATEHOUSE_PROXY_CLIENT_CRL_FILE=/crl >> default/gatehouse-proxy""")
        before = self.files(host)
        self.assertIn("not applied from the bundle: ETCD_DATA_DIR.", self.sh(f"echo ETCD_DATA_DIR=/srv/d > s3.env; {both}"))
        self.assertEqual(self.files(host), before)

        self.sh(f"touch cluster/state/started; {bundles} {EXTRA}")
        self.install()
        self.assertRegex(self.sh(f"cat {host}/gatehouse/prometheus.yml"), f"(?s){EXTRA}:2379'.*{EXTRA}:23791'.*alerting")
        self.assertIn(EXTRA, self.proxy_setting("endpoints"))
        self.sh(f"sed -i '/^endpoints:/s/$/,own:1/' {host}/gatehouse/proxy.yaml; gatehouse-setup --bundles cluster --retire {EXTRA}")
        self.install()
        self.assertIn("your own list", self.output)
        self.assertNotIn(EXTRA, self.sh(f"cat {host}/gatehouse/prometheus.yml {host}/default/gatehouse-member"))
        self.assertEqual(self.settings("member")["ETCD_CLIENT_CRL_FILE"], "/crl")
        self.assertEqual(self.settings("proxy")["GATEHOUSE_PROXY_CLIENT_CRL_FILE"], "/crl")

        self.sh(f"rm {host}/default/gatehouse-member; mkdir -p {host}/var/lib/gatehouse/restored/member")
        running = f"GATEHOUSE_SETUP_SYSTEMCTL=true gatehouse-setup --install cluster/{host}.tar"
        self.assertIn("already has a member's data", self.sh(running, 1))
        self.assertIn("systemctl restart gatehouse-member", self.sh(f"{running} --no-start"))

    def test_old_copy_failed_addition_and_purge(self) -> None:
        host = HOSTS[0]
        stale = f"gatehouse-setup --bundles copy; gatehouse-setup --install copy/{host}.tar"
        self.sh(f"gatehouse-setup --bundles cluster --backup-to /b {host}; cp -r cluster copy")
        self.install()
        self.sh("gatehousectl cert renew ca peer-ca --dir cluster/pki; gatehousectl cert renew --dir cluster/pki")
        self.sh("gatehouse-setup --bundles cluster")
        self.install()
        self.assertIn("older than", self.sh(stale, 1))
        self.sh(f"touch cluster/state/started; rm cluster/pki/ca.key; gatehouse-setup --bundles cluster {host} {EXTRA}", 1)
        self.assertNotIn(EXTRA, self.sh("gatehouse-setup --bundles cluster"))
        self.install()
        self.assertIn("older than", self.sh(f"echo 99999999999 > copy/state/serial; {stale}", 1))
        self.assertIn("peer-ca.crt is missing", self.sh("rm copy/pki/peer*; gatehouse-setup --bundles copy", 1))

        self.sh(f"cmp copy/pki/ca.crt {host}/gatehouse/tls/ca.crt.old; touch {host}/gatehouse/prometheus.yml.old")
        # The rest of the proxy's script would change this machine.
        proxy_script = (cluster.ROOT / "packaging/debian/proxy/postrm").read_text()
        self.sh(re.findall(r"(?ms)^  if \[ -e /etc/gatehouse/bundle-id.*?^  fi$", proxy_script)[0].replace("/etc/", f"{host}/"))
        script = "".join((cluster.ROOT / "packaging/debian" / name).read_text() for name in ("functions.sh", "tools/postrm"))
        self.sh(script.replace("@FUNCTIONS@", "set -- purge; purge_certificates member peer proxy").replace("/etc/", f"{host}/"))
        self.assertEqual(list(self.files(f"{host}/gatehouse")), [])

    def test_an_existing_directory_keeps_its_owner(self) -> None:
        said = self.sh(f""". {cluster.ROOT}/packaging/setup/install.sh
            chown() {{ echo chown "$@"; }}; runuser() {{ :; }}; setting() {{ :; }}
            mkdir backups; prepare_directory backups; prepare_directory backups/new""")
        self.assertEqual(said, "chown gatehouse: backups/new\nmade gatehouse the owner of backups/new\n")

    def test_force_without_bundles_keeps_the_data(self) -> None:
        self.sh(f"gatehouse-setup 127.0.0.1; echo alerting: >> {HOSTS[0]}/gatehouse/prometheus.yml")
        file = self.home / HOSTS[0] / "default/gatehouse-member"
        edits = ' ETCD_DATA_DIR="/restored"\nETCD_WAL_DIR=/wal\nDAEMON_ARGS="--log-level \\\n warn"\nETCD_CONFIG_FILE=/c\n'
        file.write_text(file.read_text() + edits)
        self.sh("gatehouse-setup --force 127.0.0.1")
        self.assertIn(edits, file.read_text())
        self.assertIn("alerting", self.sh(f"cat {HOSTS[0]}/gatehouse/prometheus.yml.old"))

    def test_interruption_before_each_rename(self) -> None:
        self.program("mv", f'for last; do :; done; grep -qsxF "$last" {self.home}/seen && exec /bin/mv "$@"\n'
                           f'echo "$last" >> {self.home}/seen; echo interrupted >&2; exit 1')
        for step in (f"--bundles cluster --backup-to /b {HOSTS[0]}", f"--install cluster/{HOSTS[0]}.tar"):
            while "interrupted" in (said := self.sh(f"gatehouse-setup {step} && echo complete", None)):
                self.assertNotIn("complete", said)
            self.assertIn("complete", said)
        self.assertIn("To start", said)
        self.assertEqual(self.proxy_setting("password"), self.sh("cat cluster/state/proxy-password").strip())

    def test_setup_without_bundles(self) -> None:
        self.sh("gatehouse-setup --local 2; gatehouse-setup --force a.example 127.0.0.1")
        self.assertEqual(self.settings("member@2")["ETCD_LISTEN_CLIENT_URLS"], "http://127.0.0.1:12379")
        self.assertEqual(self.settings("member")["ETCD_INITIAL_CLUSTER"], "member-1=http://a.example:2380,member-2=http://127.0.0.1:2380")
        self.assertEqual(self.settings("member")["ETCD_INITIAL_CLUSTER_TOKEN"], "gatehouse")
        self.bundles()
        self.install(code=1)
        self.assertIn("has settings already", self.output)


class LaterChanges(SetupCase):
    def setUp(self) -> None:
        super().setUp()
        self.program("units", """cd "$GATEHOUSE_SETUP_ETC" 2>/dev/null || exit 3
            alive() { [ -e pid ] && grep -qs . /proc/$(cat pid)/cmdline; }
            directive() { sed -n "s/^$1//p" systemd/system/gatehouse-member.service.d/*.conf; }
            echo "$*" >> calls
            case $* in
              *is-active*member) alive ;;
              *is-active*) false ;;
              stop*) if alive; then kill $(cat pid); fi; while alive; do sleep 0.05; done; rm -f pid ;;
              *start\\ gatehouse-member*) set -a; ETCD_DATA_DIR=data; . default/gatehouse-member
                for file in $(directive EnvironmentFile=-); do [ ! -e $file ] || . $file; done
                gatehouse-member >> log 2>&1 & echo $! > pid ;;
              ready) eval "$(directive ExecStartPost=-+)" ;;
            esac""")
        for host in HOSTS:
            self.addCleanup(self.sh, "units stop", None, host)

    def apply(self, host: str, flags: str = "") -> str:
        return self.sh(f"GATEHOUSE_SETUP_SYSTEMCTL=units gatehouse-setup --install cluster/{host}.tar {flags}", host=host)

    def await_finding(self, text: str, flags: str = "") -> None:
        wait_for(lambda: text in self.sh(f"cluster/ctl doctor --dial-timeout 1s --command-timeout 1s {flags}", None), text)

    def test_hosts_that_lose_all_volumes_wait_and_say_why(self) -> None:
        self.bundles()
        for host in HOSTS:
            self.apply(host)
        self.sh("cluster/ctl --command-timeout 60s put key kept")
        for host in HOSTS:
            self.sh(f"cluster/ctl --command-timeout 60s --endpoints {host}:2379 get key; units ready", host=host)
            self.apply(host)
        for host in HOSTS:
            self.sh(f"units stop; mv {host}/data {host}/volume", host=host)
        for host in HOSTS:
            self.sh("units start gatehouse-member", host=host)
        reason = f"{HOSTS[0]}:2379 is waiting to join the cluster: no member with data"
        wait_for(lambda: reason in self.sh("cluster/ctl --command-timeout 1s get key", 1), "the reason")
        for host in HOSTS[1:]:
            self.sh(f"units stop; mv -T {host}/volume {host}/data; units start gatehouse-member", host=host)
        self.await_finding("3 of 3 voters")  # the first host rejoins as a learner, which refuses this read
        self.assertIn("kept", self.sh(f"cluster/ctl --command-timeout 60s --endpoints {HOSTS[0]}:2379 get key"))

    def test_bundles_refuse_what_would_disable_a_host(self) -> None:
        self.bundles()
        host, again = HOSTS[0], "gatehouse-setup --bundles cluster"
        for kind in "member", "peer", "proxy":
            remove = f"rm cluster/pki/{kind}-{host}.crt"
            self.sh(f"{remove}; gatehousectl cert issue {kind} {host} --hosts db.example.com --dir cluster/pki")
            self.assertIn(f"{kind}-{host}.crt is not valid for {host}", self.sh(again, 1))
            self.sh(remove)
        self.sh(again)
        self.assertIn("line 1: the quotation mark", self.sh(f"""echo 'AWS_REGION="a' > open; {again} --settings open""", 1))
        self.assertIn(".key is missing", self.sh(f"rm cluster/pki/peer-{host}.key; {again}", 1))

    def test_a_new_cluster_is_forced_only_once(self) -> None:
        self.bundles()
        host = HOSTS[0]
        self.apply(host)
        settings = f"{host}/default/gatehouse-member"
        self.sh(f"echo ETCD_FORCE_NEW_CLUSTER=true >> {settings}; units ready; units ready", host=host)
        self.assertEqual(self.sh(f"grep FORCE {settings}").strip(), "#ETCD_FORCE_NEW_CLUSTER=true")

    def test_grow_reconfigure_replace_and_retire(self) -> None:
        first, second, third = HOSTS
        self.sh(f"gatehouse-setup --bundles cluster --backup-to $PWD/backup {first}; cp cluster/{first}.tar stale")
        self.apply(first)
        self.sh(f"gatehouse-setup --init cluster; cluster/ctl put key kept; gatehouse-setup --bundles cluster {' '.join(HOSTS)}")
        advice = self.sh("cluster/ctl user delete proxy; gatehouse-setup --init cluster").partition("To create it again:\n")[2]
        self.assertIn("Roles: proxy", self.sh(f"{advice.splitlines()[0]}; cluster/ctl user get proxy"))
        self.assertIn("single member", self.sh("gatehousectl backup restore $PWD/backup --data-dir alone"))
        for host in HOSTS:
            self.apply(host)
        self.assertEqual(self.settings("member")["ETCD_JOIN"], f"https://{second}:2380,https://{third}:2380")
        self.await_finding("3 of 3 voters")

        self.sh("echo ETCD_QUOTA_BACKEND_BYTES=8GB > bad; gatehouse-setup --bundles cluster --settings bad")
        before = self.sh("cat */calls */default/*")
        for host in HOSTS:
            self.assertIn("not applied", self.apply(host))
        self.assertEqual(self.sh("cat */calls */default/*"), before)
        self.sh("echo ETCD_QUOTA_BACKEND_BYTES= > bad; gatehouse-setup --bundles cluster --settings bad")
        self.sh(f"units stop; rm -r {first}")

        for host in (second, third):
            self.sh("units stop", host=host)
        self.assertIn("already has a backup", self.sh("GATEHOUSE_SETUP_SYSTEMCTL=units gatehouse-setup --install stale", 1))
        self.apply(first)
        self.await_finding("is waiting to join the cluster: no member with data")
        for host in (second, third):
            self.sh(f"echo ETCD_BACKUP_TO=$PWD/{host}/own >> {host}/default/gatehouse-member; units start gatehouse-member", host=host)
        self.await_finding("3 of 3 voters")
        self.assertIn("kept", self.sh(f"cluster/ctl --endpoints {first}:2379 get key"))
        self.await_finding("separate backups")
        wait_for(lambda: "EXIT-0" in self.sh(f"gatehousectl backup verify {second}/own && echo EXIT-0", None), "its backup")

        remove = "cluster/ctl member remove $(cluster/ctl member list | grep member-1 | cut -d , -f 1)"
        self.sh("units stop")
        wait_for(lambda: "removed from" in self.sh(remove, None), "the removal")
        self.sh(f"rm -r {first}; gatehouse-setup --install stale --no-start; units start gatehouse-member")
        self.await_finding("over its own backup", f"--endpoints {first}:2379")
        self.sh(f"units stop; echo ETCD_BACKUP_TO=$PWD/{first}/own >> {first}/default/gatehouse-member; "
                "units start gatehouse-member")
        for pair in ((first, second), (second, first)):
            self.await_finding("belong to different clusters", f"--endpoints {pair[0]}:2379,{pair[1]}:2379")
        self.sh(f"gatehouse-setup --bundles cluster --retire {first}; cluster/ctl doctor")
        self.assertIn("Starting gatehouse-backup-verify.timer.", self.apply(second))
        self.apply(third)
        self.assertEqual(self.settings("member", third)["ETCD_INITIAL_CLUSTER"],
                         f"member-2=https://{second}:2380,member-3=https://{third}:2380")
        self.check_restore([second, third])

    def check_restore(self, hosts: list[str]) -> None:
        for host in HOSTS:
            self.sh("units stop", host=host)
        self.sh(f"rm -r backup; mv {hosts[0]}/own backup; rm -r {' '.join(HOSTS)}")
        for host in hosts:
            self.apply(host, "--no-start")
            self.sh(f"""cd {host}; . default/gatehouse-member
                gatehousectl backup restore ../backup --data-dir restored --name $ETCD_NAME --initial-cluster $ETCD_INITIAL_CLUSTER \
                  --initial-cluster-token $ETCD_INITIAL_CLUSTER_TOKEN --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS
                echo ETCD_DATA_DIR=$PWD/restored >> default/gatehouse-member""")
        for host in hosts:
            self.apply(host)
            self.sh("units start gatehouse-member", host=host)
        self.assertRegex(self.sh("cluster/ctl --command-timeout 60s get key; cluster/ctl auth status"), "(?s)kept.*Status: true")


class Running(SetupCase):
    def start(self, host: str) -> None:
        self.install(host)
        self.daemon(MEMBER, environment=self.settings("member", host), name="member")

    def page(self, heading: str) -> str:
        """Runs the first block of a section."""
        text = (cluster.ROOT / "docs/production.md").read_text().partition(f"## {heading}\n")[2].split("```")[1].removeprefix("sh ignore")
        return self.sh(text.replace("10.0.0.1", HOSTS[0]).replace("127.0.0.1", HOSTS[0]).replace("s3://backups/prod", "backup"))

    def served(self, port: int, name: str, path: str = "/version") -> bytes | None:
        """The server's certificate, if it answers the holder of this one."""
        directory = self.home / "cluster/pki"
        context = ssl.create_default_context(cafile=directory / ("peer-ca.crt" if port == 2380 else "ca-chain.crt"))
        if name:
            context.load_cert_chain(directory / f"{name}.crt", directory / f"{name}.key")
        with contextlib.suppress(ssl.SSLError, ConnectionResetError, BrokenPipeError), \
                context.wrap_socket(socket.create_connection((HOSTS[0], port), 20), server_hostname=HOSTS[0]) as stream:
            certificate = stream.getpeercert(binary_form=True)
            stream.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            return certificate if b" 200 " in stream.recv(100) else None
        return None

    def client(self, port: int, name: str, words: str, code: int | None = 0) -> str:
        return self.sh(f"cd cluster/pki; gatehousectl --endpoints {HOSTS[0]}:{port} --cacert ca.crt --cert {name}.crt --key {name}.key "
                       + words, code)

    def test_cluster_under_an_intermediate_ca(self) -> None:
        root = pki.issue(None, *CA, days=900)
        ca = pki.issue(root, *CA, days=900)
        self.bundles(f"--ca-cert {pki.bundle([ca, root])} --ca-key {ca.key}")
        for host in HOSTS:
            self.start(host)
        self.serving(support.PROXY, environment=self.settings("proxy"))
        self.sh("cluster/ctl --command-timeout=60s user add root --no-password; cluster/ctl role add proxy")  # an interrupted --init
        self.assertIsNone(self.served(23790, ""))
        self.assertIn("is empty", self.sh("cluster/ctl auth init proxy", 128))
        self.assertIn("common name root", self.sh(f"GATEHOUSE_PROXY_PASSWORD=a gatehousectl --endpoints {HOSTS[0]}:2379 auth init proxy", 128))
        self.assertIn("root already existed", self.sh("gatehouse-setup --init cluster"))
        self.assertIn("already enabled", self.sh("gatehouse-setup --init cluster"))
        self.assertEqual([each for each in json.loads(self.sh("cluster/ctl doctor -w json")) if each["verdict"] != "ok"], [])
        self.page("Users")
        sibling = pki.issue(root, name="root")
        self.sh(f"cp {sibling.file} cluster/pki/sibling.crt; cp {sibling.key} cluster/pki/sibling.key")
        self.assertIsNone(self.served(2379, "sibling"))
        self.sh("rm cluster/pki/sibling.*")
        self.check_ports()
        self.check_users()
        self.check_renewal()
        self.start(EXTRA)
        wait_for(lambda: self.sh("cluster/ctl member list", None).count(", false") == 4, "the added host to vote")
        wait_for(lambda: "hello" in self.page("Restore drill"), "the backup to have the key")
        self.check_secrets()

    def check_ports(self) -> None:
        self.sh(f"for name in member-1 peer {HOSTS[0]}; do gatehousectl cert issue client $name --dir cluster/pki; done")
        for name in ("", *(file.stem for file in self.home.glob("cluster/pki/*.key") if not file.stem.endswith("ca"))):
            peer = name.startswith("peer-")
            self.assertEqual(bool(self.served(2380, name)), peer, name)
            for port, path in ((2379, "/metrics"), (23790, "/livez"), (23791, "/proxy/metrics")):
                self.assertEqual(bool(self.served(port, name, path)), bool(name) and not peer, (port, name))

    def check_users(self) -> None:
        for port, name in ((2379, f"member-{HOSTS[0]}"), (2379, f"proxy-{HOSTS[0]}"), (2379, "client-prometheus"), (23790, "client-root")):
            for words in ("user list", "get /skydns/", "put /skydns/a b"):
                self.assertRegex(self.client(port, name, words, 1), "user name is empty|permission denied")
        for words in ("get /app/greeting", "user list"):
            self.assertIn("permission denied", self.client(23790, "client-app", f"--user proxy {words} < ../state/proxy-password", 1))
        self.sh("cluster/ctl user add web:pw; cluster/ctl user grant-role web proxy")
        self.sh(f"cluster/ctl --user web:pw service add web --port 80 --check none --proxy {HOSTS[0]}:23790")
        wait_for(lambda: HOSTS[0] in self.sh("cluster/ctl get --prefix /skydns/"), "the proxy to register a service")

    def check_renewal(self) -> None:
        self.sh(f"gatehousectl cert renew --dir cluster/pki; gatehouse-setup --bundles cluster {' '.join(HOSTS)} {EXTRA}")
        ports = {2379: "client-root", 23790: "client-root", 23791: "client-root", 2380: f"peer-{HOSTS[1]}"}
        old = {port: self.served(port, name) for port, name in ports.items()}
        self.assertNotIn(None, old.values())
        self.install()
        wait_for(lambda: all(self.served(port, name) not in (None, old[port]) for port, name in ports.items()), "the new certificates")

    def check_secrets(self) -> None:
        secrets = [S3_SECRET, self.proxy_setting("password"), "PRIVATE KEY"]
        public = [self.output, (self.home / "argv").read_text(), *(daemon.log() for daemon in self.daemons)]
        public += [text.decode() for file, text in (self.files("cluster") | self.files(HOSTS[0])).items() if file.stat().st_mode & 0o077]
        self.assertEqual([secret for secret in secrets if secret in "".join(public)], [])
        bundle = (self.home / f"cluster/{HOSTS[0]}.tar").read_bytes()
        self.assertEqual({key.stem for key in self.home.glob("cluster/pki/*.key") if key.read_bytes() in bundle},
                         {"client-prometheus", *(f"{kind}-{HOSTS[0]}" for kind in ("member", "peer", "proxy"))})

    def test_doctor_warns_of_an_open_cluster_and_exits_with_0(self) -> None:
        if "works" not in self.sh("unshare -rn ip link set lo up && echo works", None):
            self.skipTest("needs a network namespace")
        for kind in (cluster.OURS, cluster.ETCD_34):
            self.program("scenario", f"""set -e; ip link set lo up; ip address add 10.0.0.1/32 dev lo
                {cluster.server_binary(kind)} --name {kind} --listen-client-urls http://10.0.0.1:2379 \
                  --advertise-client-urls http://10.0.0.1:2379 --initial-advertise-peer-urls http://10.0.0.1:2380 2>/dev/null &
                trap 'kill $!; wait' EXIT
                export ETCDCTL_ENDPOINTS=10.0.0.1:2379 ETCDCTL_COMMAND_TIMEOUT=30s
                gatehousectl user add root:pw; gatehousectl doctor; gatehousectl auth enable; gatehousectl --user root:pw doctor""")
            self.assertRegex(self.sh("unshare -rn scenario"),
                             "(?s)note +tls.*client traffic.*peer port.*note +authentication +disabled.*ok +authentication +enabled")


if __name__ == "__main__":
    support.main()
