#!/usr/bin/env tests/python
"""gatehouse-setup's groups of application hosts. Each host is a loopback address, with a directory in place of /etc."""

import json
import re

import yaml

from tests.e2e import support
from tests.e2e.setup_test import EXTRA, HOSTS, MEMBER, S3_SECRET, SetupCase
from tests.guest import manual
from tests.lib import cluster
from tests.lib.cluster import wait_for

FIRST, SECOND, OTHER = HOSTS
WEB = EXTRA
RECORDS = "/skydns/local/cluster"


class GroupsCase(SetupCase):
    def setUp(self) -> None:
        super().setUp()
        self.program("gatehouse-member", f'exec {MEMBER} "$@"')
        self.program("systemctl", f'exec {cluster.ROOT}/tests/e2e/loopback_systemctl "$@"')
        for host in (*HOSTS, WEB):
            (self.home / host).mkdir()
            self.addCleanup(self.sh, "systemctl stop gatehouse-proxy gatehouse-member", None, host)

    def apply(self, host: str, bundle: str = "") -> str:
        return self.sh(f"GATEHOUSE_SETUP_SYSTEMCTL=systemctl gatehouse-setup --install cluster/{bundle or host}.tar", host=host)

    def found(self) -> None:
        self.sh(f"echo ETCD_BCRYPT_COST=4 >> s3.env; gatehouse-setup --bundles cluster --certificate-users --backup-to $PWD/backup --settings s3.env {FIRST}")
        self.assertIn("after --init", self.group("web", 1))
        self.apply(FIRST)
        self.sh("gatehouse-setup --init cluster")

    def group(self, words: str, code: int = 0) -> str:
        return self.sh(f"gatehouse-setup --bundles cluster --group {words}", code)

    def start(self, host: str, group: str, *names: str) -> None:
        self.sh(f"gatehouse-setup --install - < cluster/group-{group}.tar", host=host)
        file = self.home / host / "gatehouse/proxy.yaml"
        services = [{"name": name, "instance": group, "port": 80, "check": "none"} for name in names]
        file.write_text(re.sub(r"127\.0\.0\.1:|0\.0\.0\.0:", f"{host}:", file.read_text()).replace("interval: 1m", "interval: 1s")
                        + f"services-address: {host}\nservices: {json.dumps(services)}\n")
        self.sh("systemctl start gatehouse-proxy", host=host)
        for name in names:
            self.eventually(f"cluster/ctl get {RECORDS}/{name}/{group}", host)

    def eventually(self, script: str, text: str) -> None:
        wait_for(lambda: text in self.sh(f"sleep 0.2; {script}", None), f"{text} from {script}")

    def login(self) -> str:
        settings = yaml.safe_load((self.home / WEB / "gatehouse/proxy.yaml").read_text())
        return f"--user {settings['user']}:{settings['password']}"

    def client(self, port: int = 2379, tls: str = f"{WEB}/gatehouse/tls") -> str:
        return f"gatehousectl --endpoints {FIRST}:{port} --cacert cluster/trust.crt --cert {tls}/proxy.crt --key {tls}/proxy.key"

    def created(self) -> str:
        return self.sh(f"cluster/ctl get {RECORDS}/web/web -w fields | grep CreateRevision")

    def check_discovery(self) -> None:
        (source,) = yaml.safe_load((self.home / FIRST / "gatehouse/prometheus.yml").read_text())["scrape_configs"][1]["http_sd_configs"]
        self.eventually("curl -sS --cacert {ca_file} --cert {cert_file} --key {key_file} -u {username}:$(cat {password_file}) {url}".format(
            **source, **source["tls_config"], **source["basic_auth"]), f"{WEB}:23791")


class Groups(GroupsCase):
    def test_what_a_bundle_allows(self) -> None:
        self.found()
        self.group("web --services web")
        self.start(WEB, "web", "web")
        self.check_discovery()
        password = self.login().partition(":")[2]
        public = [text.decode() for file, text in (self.files("cluster") | self.files(f"{WEB}/gatehouse")).items() if file.stat().st_mode & 0o077]
        self.assertNotIn(password, "".join([self.output, (self.home / "argv").read_text(), *public]))
        bundle = (self.home / "cluster/group-web.tar").read_text()
        self.assertEqual(bundle.count("PRIVATE KEY"), 2)
        for secret in (S3_SECRET, *self.sh(f"cat cluster/state/proxy-password {FIRST}/gatehouse/tls/prometheus.password").split()):
            self.assertNotIn(secret, bundle)
        self.assertIn("SSL server : No", self.sh(f"openssl x509 -noout -purpose -in {WEB}/gatehouse/tls/proxy.crt"))
        for anonymous in (self.client(), self.client(23790), f"gatehousectl --endpoints {WEB}:23790"):
            self.assertRegex(self.sh(f"{anonymous} get {RECORDS}/web/web", 1), "user name is empty|permission denied")
        for key in (f"{RECORDS}/web2/a", f"{RECORDS}/_tcp/_web/a", f"{RECORDS}/dns/ns/a", "/skydns-status/local/cluster/db/a",
                    "/skydns-hosts/alive/web2:a", "/app/a"):
            self.assertIn("permission denied", self.sh(f"{self.client()} {self.login()} put {key} x", 1))

        self.group("other")
        self.apply(WEB, "group-web")
        before = self.files(f"{WEB}/gatehouse")
        self.apply(WEB, "group-web")
        for host, name in ((WEB, "group-other"), (WEB, FIRST), (FIRST, "group-web")):
            self.assertIn("the right bundle", self.sh(f"gatehouse-setup --install cluster/{name}.tar", 1, host))
        self.assertIn("damaged", self.sh("sed s/:2379/:2378/ cluster/group-web.tar | gatehouse-setup --install -", 1, WEB))
        self.assertEqual(self.files(f"{WEB}/gatehouse"), before)

        self.sh(f"gatehouse-setup --bundles cluster {FIRST} {SECOND}")
        self.apply(SECOND)
        self.eventually(f"curl -sS http://{WEB}:23790/debug/upstreams", f"{SECOND}:2379")

    def test_the_manual_finds_a_service_and_reads_a_key(self) -> None:
        self.found()
        self.sh(manual.blocks("production.md", "Users")[0].replace("10.0.0.1", FIRST))
        self.sh(manual.blocks("hosts.md", "Create a group")[0])
        self.start(WEB, "web", "web")
        self.start(OTHER, "web")
        self.eventually(manual.blocks("hosts.md", "Find a service")[0].replace("127.0.0.1", OTHER), WEB)
        create, read = manual.blocks("hosts.md", "Read a key")
        self.sh(create.replace("add web", "add web:secret"))
        self.assertEqual(self.sh(read.replace("127.0.0.1", OTHER).replace("-u web", "-sS -u web:secret")), "hello")

    def test_changing_services(self) -> None:
        self.found()
        self.group("web --services web,api")
        self.sh(f"cluster/ctl put {RECORDS}/db/admin/a {{}}; cluster/ctl role add group-mine")
        for words, text in (("b --services admin.web", "dot"), ("b --services dns", "reserved"), ("b --services any", "reserved"),
                            ("b --services _tcp", "not a name"), ("b --services '*'", "not a name"), ("b --services Web", "not a name"),
                            ("b --services a,,b", "not a name"), ("b --services ''", "needs a value"), ("b --services a b", "unexpected"),
                            ("b --services web", "belongs to the group web"), ("b --services db", "has records"),
                            ("../b", "--group takes"), ("mine", "exists already"), ("b --remove", "no group")):
            self.assertIn(text, self.group(words, 1))
        self.assertEqual(self.sh("ls cluster/state/groups"), "web\n")

        self.group("other --services api --share")
        self.start(WEB, "web", "web", "api")
        self.start(OTHER, "other", "api")
        created = self.created()
        self.sh("cluster/ctl role grant-permission group-web read --prefix /config/")
        self.assertIn("omits api", self.group("web --services web,new", 1))
        self.assertIn("may register: api web\n", self.group("web"))
        self.group("web --services web,api,idle")
        self.assertIn("withdrew the service idle", self.group("web --services web,api"))
        self.assertIn("may register: web\n", self.group("web --services web --force"))
        self.assertEqual(self.sh(f"cluster/ctl get --prefix {RECORDS}/api/ --keys-only").split(), [f"{RECORDS}/api/other"])
        lease = json.loads(self.sh(f"cluster/ctl get {RECORDS}/web/web -w json"))["kvs"][0]["lease"]
        self.sh(f"{self.client()} {self.login()} lease keep-alive --once {lease:x}; {self.client()} {self.login()} get /config/a")
        self.eventually(f"curl -sS http://{WEB}:23790/debug/services", "may not write")
        self.assertEqual(self.created(), created)
        self.assertIn("may register: no service", self.group("other --no-services"))
        self.group("web --remove")
        self.assertNotIn("web", self.sh("cluster/ctl user list; cluster/ctl role list; cluster/ctl get --prefix /skydns; ls cluster cluster/pki"))

    def test_renewal_revocation_and_rotation(self) -> None:
        self.found()
        self.group("web --services web")
        self.start(WEB, "web", "web")
        created, login = self.created(), self.login()
        self.sh(f"cp cluster/group-web.tar old.tar; cp -r {WEB}/gatehouse/tls stolen")
        self.sh("gatehousectl cert renew client-group-web --dir cluster/pki; gatehouse-setup --bundles cluster")
        self.apply(WEB, "group-web")
        self.sh(f"cmp cluster/pki/client-group-web.crt {WEB}/gatehouse/tls/proxy.crt")
        self.assertEqual(self.login(), login)
        self.assertIn("older than", self.sh("gatehouse-setup --install old.tar", 1, WEB))

        self.program("ssh", 'export GATEHOUSE_SETUP_ETC=$PWD/$1 GATEHOUSE_SETUP_SYSTEMCTL=systemctl; shift 2; exec "$@"')
        (block,) = manual.blocks("credentials.md", "Replace a group's key")
        said = self.sh(block.replace("10.0.0.11 10.0.0.12", WEB).replace("10.0.0.1 10.0.0.2 10.0.0.3", FIRST))
        self.sh(*re.findall(r"run: (.* user delete .*)", said))
        self.assertIn("authentication failed", self.sh(f"cluster/ctl {login} get /skydns/", None))
        self.eventually(f"curl -sk --cert stolen/proxy.crt --key stolen/proxy.key https://{FIRST}:2379/version || echo refused", "refused")

        login = self.login()
        for step in ("trust", "switch", "finish"):
            self.assertIn("group-web.tar", self.sh(f"gatehouse-setup --rotate cluster --step {step}"))
            self.apply(FIRST)
            self.apply(WEB, "group-web")
        self.assertIn("authentication failed", self.sh(f"cluster/ctl {login} get /skydns/", None))
        self.sh("systemctl restart gatehouse-member")
        self.eventually(f"gatehousectl {self.login()} service --proxy {WEB}:23790 add web --instance new --port 81 --check none", "added")
        self.eventually(f"cluster/ctl get {RECORDS}/web/new", WEB)
        self.assertEqual(self.created(), created)
        self.check_discovery()


if __name__ == "__main__":
    support.main()
