"""docs/credentials.md: a host is revoked, and the CAs, the token key and the proxies' password are replaced under checked load."""

import concurrent.futures
import contextlib
import json
import re
import threading
from collections.abc import Iterator

from tests.e2e import pki, support
from tests.e2e.cert_command_test import CA
from tests.e2e.setup_test import EXTRA, HOSTS, MEMBER, SetupCase
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

FIRST = HOSTS[0]
UNITS = "gatehouse-proxy gatehouse-member"
MAX_WRITES = 3000


class ProceduresCase(SetupCase):
    def setUp(self) -> None:
        super().setUp()
        self.program("gatehouse-member", f'exec {MEMBER} "$@"')
        self.program("systemctl", f'exec {cluster.ROOT}/tests/e2e/loopback_systemctl "$@"')
        for host in (*HOSTS, EXTRA):
            (self.home / host).mkdir()
            self.addCleanup(self.sh, f"systemctl stop {UNITS}", None, host)

    def apply(self, hosts: list[str]) -> str:
        return "".join(self.sh(f"GATEHOUSE_SETUP_SYSTEMCTL=systemctl gatehouse-setup --install cluster/{host}.tar", host=host) for host in hosts)

    def eventually(self, script: str, text: str) -> None:
        wait_for(lambda: text in self.sh(script, None), f"{text} from {script}", 60)

    def restart(self, hosts: list[str], proxy: str = "gatehouse-proxy upgrade $(systemctl show gatehouse-proxy)") -> None:
        for host in hosts:
            self.sh("systemctl restart gatehouse-member", host=host)
            self.eventually(f"cluster/ctl --endpoints {host}:2379 endpoint health", "is healthy")
            self.sh(proxy, host=host)
            self.eventually(f"cluster/ctl --endpoints {host}:23790 auth status", "true")

    def rotate(self, step: str, code: int = 0) -> str:
        return self.sh(f"gatehouse-setup --rotate cluster --step {step}", code)

    def admits(self, port: int, pair: str, host: str = FIRST) -> bool:
        return "200" == self.sh(f"curl -sk -m 20 -o /dev/null -w '%{{http_code}}' --cert {pair}.crt --key {pair}.key https://{host}:{port}/version", None)

    def remove_extra_member(self) -> None:
        self.eventually(f"cluster/ctl member remove $(cluster/ctl member list | grep {EXTRA}: | cut -d , -f 1)", "removed from")

    def retire(self, remaining: list[str]) -> str:
        said = self.sh(f"gatehouse-setup --bundles cluster --retire {EXTRA}") + self.apply(remaining)
        self.remove_extra_member()
        return said

    def stolen_keys_admitted(self, hosts: list[str]) -> set[bool]:
        return {self.admits(port, f"{EXTRA}/gatehouse/tls/{name}", host) for host in hosts
                for port, name in ((2380, "peer"), (2379, "member"), (2379, "proxy"), (2379, "prometheus"), (23790, "prometheus"))}

    def deploy_application(self) -> None:
        directory = self.scratch()
        self.sh(f"cp cluster/trust.crt cluster/pki/client-app.* {directory}")
        self.application = f"{GATEHOUSECTL} --cacert {directory}/trust.crt --cert {directory}/client-app.crt --key {directory}/client-app.key --command-timeout 30s"

    @contextlib.contextmanager
    def checked_load(self, endpoints: list[str]) -> Iterator[None]:
        """Each write opens a connection, must succeed, and must replace the previous one. The version shows that none was repeated."""
        stopped = threading.Event()

        def write(endpoint: str) -> int:
            count = 0
            while count < MAX_WRITES and not stopped.wait(0.1):
                said = self.sh(f"{self.application} --endpoints {endpoint} put --prev-kv /app/{endpoint} {count + 1}")
                self.assertEqual(said.split()[-1], str(count or "OK"))
                count += 1
            return count

        with concurrent.futures.ThreadPoolExecutor(len(endpoints)) as pool:
            counts = pool.map(write, endpoints)
            try:
                yield
            finally:
                stopped.set()
        for endpoint, count in zip(endpoints, counts, strict=True):
            self.assertGreater(count, 20)
            self.assertEqual(json.loads(self.sh(f"cluster/ctl get /app/{endpoint} -w json"))["kvs"][0]["version"], count)

    def block(self, page: str, heading: str) -> str:
        """The first block of a section, as a script for the first host."""
        block = (cluster.ROOT / "docs" / page).read_text().partition(f"# {heading}\n")[2].split("```")[1].removeprefix("sh ignore")
        block = re.sub(r"(10|127)\.0\.0\.1", FIRST, block).replace("/etc/", f"{FIRST}/")
        return block.replace("gatehousectl service", f"gatehousectl service --proxy {FIRST}:23790")


class Procedures(ProceduresCase):
    def check_manual(self) -> None:
        self.sh(self.block("production.md", "Users"))
        self.sh(self.block("production.md", "Operators") + "cp cluster/pki/client-ops.* .")
        self.eventually(f"cluster/ctl --endpoints {FIRST}:23790 get /app/greeting", "hello")
        service = f"gatehousectl service --proxy {FIRST}:23790"
        self.assertIn("requires TLS", self.sh(f"{service} list", 1))
        shell = self.block("production.md", "Commands on a host")
        self.sh(f"{shell}cluster/ctl user add other --no-password; {service} add web --port 80 --check none")
        self.assertIn("drained", self.sh(f"{shell}{service} drain web; {service} drain --host; {service} list --cluster"))
        self.sh(f"{shell}{service} resume --host; {service} resume web; {service} add worker --port 81 --check ttl:1h")
        self.sh(f"{shell}{service} pass worker\n" + self.block("reference/services.md", "TTL checks").replace("http:", "https:").replace("curl", "tlscurl -f"))
        self.assertIn("no registered instance: worker.cluster.local", wait_for(
            lambda: self.sh("cluster/ctl doctor | grep services", None), "doctor to note the failed check"))
        self.sh(f"{shell}{service} remove worker")
        for path in ("ui", "ui/members", "cluster/services", "debug/services", "debug/connections", "debug/declarations"):
            self.sh(f"{shell}tlscurl -f https://{FIRST}:23790/{path}")
        self.assertIn("not lost", self.sh(f"{shell}{service} forget $(hostname)", 1))
        self.deploy_application()
        for words in (f"--endpoints {FIRST}:23790 get /skydns/", f"service --proxy {FIRST}:23790 drain web"):
            self.assertIn("permission denied", self.sh(f"{self.application} {words}", 1))

    def test_stolen_host_under_load(self) -> None:
        self.bundles(f"{EXTRA} --certificate-users")
        self.apply([*HOSTS, EXTRA])
        self.sh("gatehouse-setup --init cluster; gatehousectl cert renew --dir cluster/pki")  # the hosts keep the earlier serial numbers
        self.check_manual()
        self.sh("cp -r cluster before")
        self.assertEqual(self.stolen_keys_admitted([FIRST]), {True})
        self.sh(f"systemctl stop {UNITS}", host=EXTRA)
        record = "cluster/ctl get --prefix /skydns/local/cluster/web -w fields | grep CreateRevision"
        registered = self.sh(record)
        with self.checked_load([f"{FIRST}:23790", f"{HOSTS[1]}:23790", ",".join(f"{host}:2379" for host in HOSTS)]):
            self.retire(HOSTS)
            wait_for(lambda: self.stolen_keys_admitted(HOSTS) == {False}, "the revocation", 60)
            self.check_empty_host_cannot_join()
            for step, following in (("trust", "switch"), ("switch", "finish")):
                self.rotate(step)
                self.apply(HOSTS[:2])
                self.assertIn(f"{HOSTS[2]} is down or lacks", self.rotate(following, 1))
                self.rotate(step)
                self.apply(HOSTS[2:])
                self.deploy_application()
                self.assertEqual(self.stolen_keys_admitted([FIRST]), {False})
            self.assertIn("hello", self.read_with_old_token_key())
            self.rotate("finish")
            self.rotate("finish")
            self.apply(HOSTS)
            self.restart(HOSTS)
        self.assertIn("invalid auth token", self.read_with_old_token_key())
        self.check_old_credentials_are_refused()
        self.assertEqual(self.sh(record), registered)
        self.eventually("cluster/ctl doctor > report && ! grep -v ^ok report && echo healthy-cluster", "healthy-cluster")
        self.assertNotIn((self.home / "cluster/state/proxy-password").read_text().strip(), self.output + self.sh("cat argv */*.log"))

    def test_a_revoked_member_is_cut_off_before_it_is_removed(self) -> None:
        self.bundles(EXTRA)
        self.apply([*HOSTS, EXTRA])
        self.sh(f"gatehouse-setup --init cluster; gatehouse-setup --bundles cluster --retire {EXTRA}")
        self.apply(HOSTS)
        for host in HOSTS:
            self.sh("systemctl restart gatehouse-member", host=host)
        self.eventually("cluster/ctl put key later-secret", "OK")
        self.eventually(f"cluster/ctl --endpoints {EXTRA}:2379 endpoint status -w json", "no leader")
        self.sh(f"grep -r later-secret {EXTRA}/data", 1)

        self.sh("gatehousectl cert issue client app --dir cluster/pki; cp cluster/pki/client-app.* .")
        self.rotate("trust")
        self.apply(HOSTS)
        self.rotate("switch")
        self.assertTrue(self.admits(2379, "client-app"))
        self.sh("gatehousectl cert revoke client-app --dir cluster/pki/; gatehouse-setup --bundles cluster")
        self.apply([FIRST])
        wait_for(lambda: not self.admits(2379, "client-app"), "the revocation of the old certificate")

    def test_doctor_finds_a_host_that_missed_a_bundle(self) -> None:
        def miss_one(difference: str) -> None:
            self.apply(HOSTS[:2])
            self.eventually(f"cluster/ctl doctor --skip-hashes | grep -E '^note +trust.*{difference} on member-3(;|$)'", "different")
            self.apply(HOSTS[2:])
            self.eventually("cluster/ctl doctor --skip-hashes", "the same CAs and revocations on the 3 members")

        self.bundles()
        self.apply(HOSTS)
        self.sh("gatehouse-setup --init cluster; gatehousectl cert issue client app --dir cluster/pki\n"
                "gatehousectl cert revoke client-app --dir cluster/pki; gatehouse-setup --bundles cluster")
        miss_one("client revocations: 0")
        for step in ("trust", "switch"):
            self.rotate(step)
            self.apply(HOSTS)
        self.rotate("finish")
        miss_one("client CAs: .*2")

    def check_empty_host_cannot_join(self) -> None:
        self.sh(f"rm -r {EXTRA}/data {EXTRA}/*.log; gatehouse-setup --install before/{EXTRA}.tar; systemctl start gatehouse-member", host=EXTRA)
        serial = self.sh(f"openssl x509 -noout -serial -in {EXTRA}/gatehouse/tls/peer.crt").strip()[-20:].lower()
        self.eventually("grep -h revoked */gatehouse-member.log", serial)
        self.assertNotIn(EXTRA, self.sh("cluster/ctl member list"))
        self.sh("systemctl stop gatehouse-member", host=EXTRA)

    def read_with_old_token_key(self) -> str:
        """Through a proxy that has current certificates, but the retired host's token key."""
        tls, address = self.home / FIRST / "gatehouse/tls", f"{FIRST}:23799"
        proxy = self.serving(support.PROXY, f"--endpoints=https://{FIRST}:2379", f"--listen-addr={address}", "--user-token-method=ES256",
                             f"--user-token-key={self.home / EXTRA}/gatehouse/tls/proxy.token.key", f"--cacert={tls}/ca.crt",
                             f"--trusted-ca-file={tls}/ca.crt", f"--cert={tls}/proxy.crt", f"--cert-file={tls}/proxy.crt",
                             f"--key={tls}/proxy.key", f"--key-file={tls}/proxy.key")
        said = self.sh(f"{self.application} --endpoints {address} get /app/greeting", None)
        proxy.kill()
        return said

    def check_old_credentials_are_refused(self) -> None:
        for port, name in ((2379, "client-root"), (23790, "client-root"), (2380, f"peer-{FIRST}")):
            self.assertEqual([self.admits(port, f"{each}/pki/{name}") for each in ("before", "cluster")], [False, True], port)
        self.assertIn("authentication failed", self.sh("cluster/ctl --user proxy get /skydns/ < before/state/proxy-password", None))

    def test_offline_and_lost_keys(self) -> None:
        root = pki.issue(None, *CA, days=900)
        old_ca, new_ca = (f"--ca-cert {pki.bundle([ca, root])} --ca-key {ca.key}" for ca in [pki.issue(root, *CA, days=900) for _ in range(2)])
        self.sh(f"gatehouse-setup --bundles cluster --certificate-users --backup-to $PWD/backup {old_ca} {FIRST} {EXTRA}")
        self.apply([FIRST, EXTRA])
        self.sh("gatehouse-setup --init cluster; cluster/ctl put key kept; cp -r cluster before")
        self.sh("mkdir offline; mv cluster/pki/*ca.key offline; gatehouse-setup --bundles cluster")
        unchanged = self.files("cluster")
        self.assertIn("cannot revoke", self.sh(f"gatehouse-setup --bundles cluster --retire {EXTRA}", 1))
        self.assertEqual(self.files("cluster"), unchanged)
        self.remove_extra_member()  # first, because one of two voters has no quorum
        self.sh(f"mv offline/* cluster/pki; gatehouse-setup --bundles cluster --retire {EXTRA}")
        self.apply([FIRST])
        self.restart([FIRST])
        self.assertEqual(self.stolen_keys_admitted([FIRST]), {False})
        self.assertIn("ca.crl is missing", self.sh("cp -r cluster copy; rm copy/pki/ca.crl; gatehouse-setup --bundles copy", 1))
        install_copy = f"gatehouse-setup --bundles before; gatehouse-setup --install before/{FIRST}.tar"
        self.assertIn("older than the installed one", self.sh(install_copy, 1))
        self.assertIn("undo a revocation", self.sh(f"gatehousectl cert renew --dir before/pki; {install_copy}", 1))

        self.sh(f"cp -r before stale; gatehouse-setup --rotate stale --step trust {new_ca}")
        self.assertIn("undo a revocation", self.sh(f"gatehouse-setup --install stale/{FIRST}.tar", 1))

        self.sh("rm cluster/pki/client-root.key" + self.block("credentials.md", "Regain root"))
        self.sh("rm cluster/pki/*ca.key cluster/pki/client-root.key")
        self.assertIn("begin with --step trust", self.rotate("finish", 1))
        self.assertIn("your own CA", self.rotate("trust", 1))
        self.assertIn("current CA", self.rotate(f"trust {old_ca}", 1))
        for step in (f"trust {new_ca}", "switch", "finish"):
            self.rotate(step)
            if step == "switch":
                self.assertIn("interrupted", self.sh("mv cluster/pki cluster/pki.next; gatehouse-setup --bundles cluster", 1))
                self.rotate(step)
            self.apply([FIRST])
        self.sh("gatehousectl cert renew --dir stale/pki; gatehouse-setup --bundles stale")
        self.assertIn("undo a step of --rotate", self.sh(f"gatehouse-setup --install stale/{FIRST}.tar", 1))
        self.restart([FIRST])
        self.check_old_credentials_are_refused()
        self.assertIn("kept", self.sh(f"cluster/ctl --endpoints {FIRST}:23790 get key"))
        self.sh(f"cluster/ctl service --proxy {FIRST}:23790 add web --port 80 --check none")
        self.eventually("cluster/ctl get --prefix /skydns/", FIRST)

        trusted = f"{FIRST}/gatehouse/tls/ca.crt"
        self.sh(f"rm -r cluster; gatehousectl cert create-ca; gatehousectl cert issue client root; cat pki/ca.crt >> {trusted}")
        self.eventually(f"gatehousectl --endpoints {FIRST}:2379 --cacert {trusted} --cert pki/client-root.crt --key pki/client-root.key get key", "kept")


if __name__ == "__main__":
    support.main()
