#!/usr/bin/env tests/python
"""A natural mistake in a flag, a file or a command works as meant or names its cause.    mistakes_test.py [--proxy PROGRAM] [TEST]"""

import itertools
import json
import re
import shlex

from tests.e2e import support
from tests.lib import certificates, cluster, etcd_rest
from tests.lib.cluster import GATEHOUSECTL, OURS, EtcdCluster, command, wait_for
from tests.lib.go_cases import needs_go


def member_program():
    return cluster.server_binary(OURS)


def tool(server, *words):
    return cluster.try_ctl(server, *words, program=GATEHOUSECTL)


class Files(support.Case):
    def file(self, text):
        path = self.scratch() / "settings.yml"
        path.write_text(text)
        return path

    def test_a_key_with_underscores_and_capitals_applies(self):
        members, tls = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS)), certificates.make(self.scratch())
        file = self.file(f"cert_file: {tls.cert}\nKEY_FILE: {tls.key}\nTrusted_CA_File: {tls.ca}\n")
        url = f"https://{self.proxy(members.endpoints, f'--config-file={file}').endpoint}"
        cluster.ctl(url, "--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key, "put", "a", "1", program=GATEHOUSECTL)
        self.assertNotEqual(tool(url, "--cacert", tls.ca, "--command-timeout=1s", "get", "a").returncode, 0)

    def test_what_the_proxy_would_ignore_fails_a_start_a_check_and_a_reload(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))
        file = self.file("namespce: /team/\nmax-stale: 60\n")
        expected = [f"{file}:2: max-stale: 60 needs a unit (such as 60s)", f"{file}:1: namespce: unknown key; did you mean namespace?"]
        flags = [f"--config-file={file}", f"--endpoints={members.endpoint}", "--listen-addr=127.0.0.1:0"]
        self.assertEqual(command(support.PROXY, *flags), (1, "", expected[0] + "\n"))
        checked = command(support.PROXY, *flags, "--check-config")
        self.assertEqual((checked.returncode, checked.stdout.splitlines()), (1, expected))

        file.write_text("namespace: /team/\n")
        proxy = self.proxy(members.endpoints, f"--config-file={file}")
        self.file("namespce: /team/\n").replace(file)
        self.assertIn(expected[1], self.assert_logs(proxy, "the changed configuration has a mistake"))

    def test_an_emptied_file_leaves_the_endpoints(self):
        members, port = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS)), cluster.free_port()
        file = self.file(f"endpoints: {members.endpoint}\n")
        proxy = self.serving(support.PROXY, f"--config-file={file}", f"--listen-addr=127.0.0.1:{port}")
        for rest, error in (("", f"{file} is empty"), ("{}\n", "endpoints is not set")):
            file.write_text(rest)
            self.assert_logs(proxy, error)
        self.assertNotIn("changed the endpoints", proxy.log())
        self.assertEqual(support.put(port, "a", "1")[0], 200)

    def test_a_route_follows_the_same_rules(self):
        file = self.file("routes:\n- {name: a, listen_addr: '127.0.0.1:0', endpoints: 'a:1', connect_timeout: 5, outage-wait: 0}\n")
        self.assertEqual(command(support.PROXY, "--config-file", file, "--check-config")[:2],
                         (1, f"{file}:2: routes[0].connect-timeout: 5 needs a unit (such as 5s)\n"))

    def test_a_yaml_tag_is_refused(self):
        for text, key in (("namespace: !ENV NS", "namespace"), ("services: [{name: !ENV NAME, port: 1}]", "services[0].name")):
            file = self.file(f"endpoints: a:1\n{text}\n")
            checked = command(support.PROXY, "--config-file", file, "--check-config")
            self.assertEqual(checked.returncode, 1)
            self.assertIn(f"{file}:2: {key}: YAML tags are not supported", checked.stdout)

    def test_a_member_with_a_misspelled_data_directory_founds_no_cluster(self):
        work = self.scratch()
        for words in ([member_program(), "--config-file", self.file(f"data_dir: {work}\n")], [f"ETCD_DATADIR={work}", member_program()]):
            done = command("env", f"--chdir={work}", *words)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, "did you mean (data-dir|ETCD_DATA_DIR)")
            self.assertEqual(list(work.iterdir()), [])

    def test_a_member_reads_its_file_as_etcd_does_and_says_so(self):
        checked = command(member_program(), "--check-config", "--config-file", self.file("grpc-keepalive-interval: 30\n"))
        self.assertEqual(checked.returncode, 0)
        self.assertIn("30 needs a unit (such as 30s); as in etcd, it now means nanoseconds", checked.stderr)
        checked = command(member_program(), "--check-config", "--config-file", self.file("data_dir: /dev/null\ntrusted-ca-file: ca\n"))
        self.assertEqual((checked.returncode, checked.stdout.count("unknown key;"), checked.stdout.count("\n")), (1, 2, 2))
        self.assertIn("did you mean data-dir?", checked.stdout)
        self.assertIn("did you mean client-transport-security.trusted-ca-file?", checked.stdout)


class Flags(support.Case):
    def assert_warns(self, program, cases):
        for line, warning in cases:
            with self.subTest(line):
                words = shlex.split(line)
                variables = [words.pop(0)] if words[0][0].isupper() else []
                checked = command("env", *variables, program, *words, "--check-config")
                self.assertEqual(checked.returncode, 0, checked)
                self.assertIn(warning, checked.stderr)

    def test_values_that_would_lose_a_safeguard_are_refused(self):
        for program, line, error in (
                (support.PROXY, "--mirror /config/*", "--mirror takes a prefix, not a pattern"),
                (support.PROXY, "--namespace /team/*", "--namespace takes a prefix, not a pattern"),
                (support.PROXY, "--dns-prefix /skydns/*", "--dns-prefix takes a prefix, not a pattern"),
                (support.PROXY, "--namespace --threads=1", "would take the flag --threads as its value"),
                (support.PROXY, "--audit-log=false", "--audit-log is not a switch"),
                (support.PROXY, "--namespace=${TEAM}", "variables are not expanded"),
                (support.PROXY, "--endpoints=http://a:1 --cacert=ca.crt", "http://a:1 would be reached without TLS"),
                (support.PROXY, "--cert=a.crt --key=a.key --listen-addr=0.0.0.0:23790", "anyone who can reach 0.0.0.0:23790"),
                (member_program(), "--client-cert-auth", "--client-cert-auth needs an https:// URL"),
                (member_program(), "--trusted-ca-file=ca.crt", "--trusted-ca-file needs an https:// URL"),
                (member_program(), "--peer-client-cert-auth", "--peer-client-cert-auth needs an https:// URL"),
                (member_program(), "--backup-to=~/backups", "--backup-to begins with ~")):
            with self.subTest(line):
                checked = command(program, *line.split(), "--check-config")
                self.assertEqual(checked.returncode, 1, checked)
                self.assertIn(error, checked.stdout)

    def test_the_proxy_warns_of_values_that_mean_something_else(self):
        self.assert_warns(support.PROXY, (
            ("--namespace /team/ --mirror /team/a/", 'mirrors "/team//team/a/"'),
            ("--mirror /a/ --mirror /b/", "--mirror is given more than once"),
            ("--mirror=true", "--mirror is not a switch"),
            ("--data-dir=~/proxy", "--data-dir begins with ~"),
            ("--mirror-max-bytes=512", "--mirror-max-bytes is only 512 bytes"),
            ("--response-memory-bytes=64", "--response-memory-bytes is only 64 bytes"),
            ("GATEHOUSE_PROXY_SERVICE_HOST=10.0.0.1", "unrecognized environment variable")))

    def test_the_member_warns_of_values_that_mean_something_else(self):
        self.assert_warns(member_program(), (
            ("--auto-compaction-mode=revision --auto-compaction-retention=1h", "retains 3600000000000 revisions"),
            ("--quota-backend-bytes=8", "--quota-backend-bytes is only 8 bytes"),
            ("--auth-token=simple,ttl=1h", "--auth-token=simple ignores its options"),
            ("--peer-trusted-ca-file=ca.crt", "peers are not asked for certificates"),
            ("--cors=http://a:1 --cors=http://b:1", "--cors is given more than once"),
            ("--data-dir=~/data", "--data-dir begins with ~")))

    def test_right_values_get_no_warning(self):
        for words in ([support.PROXY, "--mirror=*", "--mirror-max-bytes=512MiB", "--namespace=/team/", "--user=a:${b"],
                      [support.PROXY, "grpc-proxy", "start", "--mirror=/a/", "--mirror=/b/"],
                      [member_program(), "--name=a", "--data-dir=a", "--auto-compaction-mode=revision", "--auto-compaction-retention=9"]):
            self.assertEqual(command(*words, "--check-config"), (0, "the configuration is right\n", ""))

    def test_a_mistyped_flag_gets_three_lines_with_the_nearest(self):
        for words, code, nearest in (([support.PROXY, "--endpoint=a:1"], 2, "endpoints"),
                                     ([support.PROXY, "--trusted_ca_file", "a"], 2, "trusted-ca-file"),
                                     ([support.PROXY, "--listen", "a:1"], 2, "listen-addr"),
                                     ([support.PROXY, "grpc-proxy", "start", "--mirorr=a"], 1, "mirror"),
                                     ([support.PROXY, "gateway", "start", "-endpoints=a:1"], 1, "endpoints"),
                                     ([support.PROXY, "--endpoints a:1"], 2, "endpoints"),
                                     ([member_program(), "--nmae=a"], 2, "name"),
                                     ([GATEHOUSECTL, "get", "a", "--user:root:pw"], 1, "user"),
                                     ([GATEHOUSECTL, "--passwordsesame", "get", "a"], 1, "password"),
                                     ([GATEHOUSECTL, "get", "a", "--prefx"], 1, "prefix"),
                                     ([GATEHOUSECTL, "get", "a", "-endpoints=a:1"], 1, "endpoints"),
                                     ([GATEHOUSECTL, "--ca-cert=a", "get", "a"], 1, "cacert")):
            with self.subTest(words):
                done = command(*words)
                lines = done.stderr.splitlines()
                self.assertEqual((done.returncode, len(lines), lines[1]), (code, 3, f"Did you mean --{nearest}?"))

    def test_an_argument_that_is_not_understood_is_named_by_its_position(self):
        programs = ([support.PROXY], [support.PROXY, "--check-config"], [support.PROXY, "grpc-proxy"],
                    [support.PROXY, "grpc-proxy", "start"], [support.PROXY, "gateway", "--endpoints=a:1", "start"], [member_program()],
                    [GATEHOUSECTL], [GATEHOUSECTL, "--user", "root", "user"])
        words = ("--password:sesame", "--password sesame", "--passwordsesame", "-psesame", "-uroot:sesame", "password=sesame",
                 "—password=sesame", "---sesame", "sesame")
        for program, word in itertools.product(programs, words):
            with self.subTest(program=program, word=word):
                done = command(*program, word)
                self.assertNotEqual(done.returncode, 0)
                self.assertRegex(done.stdout + done.stderr, rf'argument {len(program)}\b|"start" is missing')
                self.assertNotIn("sesame", done.stdout + done.stderr)

    def test_a_url_is_reported_without_its_password(self):
        url = "https://app:sesame@127.0.0.1:1"
        file = self.scratch() / "settings.yml"
        file.write_text(f"advertise-client-urls: {url}\n")
        lines = [[support.PROXY, f"--endpoints={url}"], [support.PROXY, "--endpoints=app:sesame@127.0.0.1:1"],
                 [support.PROXY, f"--endpoints=a:1,{url}", "--check-config"], [support.PROXY, f"--listen-addr={url}"],
                 [support.PROXY, "gateway", "start", f"--endpoints={url}"],
                 [member_program(), f"--listen-client-urls={url}"], [member_program(), f"--config-file={file}"],
                 [member_program(), f"--initial-cluster=default={url}/", "--check-config"],
                 ["env", f"ETCD_JOIN={url}", member_program()],
                 [GATEHOUSECTL, f"--endpoints={url}", "endpoint", "health"], [GATEHOUSECTL, f"--endpoints={url}", "--debug", "get", "a"],
                 [GATEHOUSECTL, "service", "list", f"--proxy={url}"]]
        for odd in ("https://app:sesame,sesame@h:1", "https://app:sesame sesame@h:1", "http://a:1,app:sesame/sesame@h:1"):
            lines += [[support.PROXY, f"--endpoints={odd}"], [support.PROXY, "gateway", "start", f"--endpoints={odd}"],
                      [member_program(), f"--listen-client-urls={odd}"], ["env", f"ETCD_JOIN={odd}", member_program()],
                      [GATEHOUSECTL, f"--endpoints={odd}", "get", "a"]]
        for words in lines:
            with self.subTest(words):
                done = command(*words)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(":***@", done.stdout + done.stderr)
                self.assertNotIn("sesame", done.stdout + done.stderr)

    def test_a_list_with_spaces_is_told_to_use_commas(self):
        for words, flag in (([support.PROXY, "--endpoints", "a:1"], "endpoints"),
                            ([support.PROXY, "grpc-proxy", "start", "--endpoints=a:1"], "endpoints"),
                            ([member_program(), "--listen-client-urls", "http://127.0.0.1:1"], "listen-client-urls")):
            with self.subTest(words):
                done = command(*words, "b:1")
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"--{flag} takes a list; separate its values with commas", done.stderr)
        self.assertEqual(command(support.PROXY, "--endpoints=a:1", "--namespace", "a", "b")[::2], (1, "argument 4 is not a valid flag\n"))

    def test_a_value_that_does_not_parse_gets_the_expected_form(self):
        for words, code, form in (([support.PROXY, "--health-check-interval", "5"], 2, "interval takes a number with a unit"),
                                  ([support.PROXY, "--health-check-interval=5", "--check-config"], 1, "takes a number with a unit"),
                                  ([support.PROXY, "--mirror-max-bytes=1G"], 2, "takes a size, such as"),
                                  ([support.PROXY, "grpc-proxy", "start", "--mirror-max-bytes=1G"], 1, "takes a size, such as"),
                                  ([support.PROXY, "--dns-public=yes"], 2, "takes true or false"),
                                  ([member_program(), "--heartbeat-interval=100ms"], 2, "without a unit"),
                                  ([support.PROXY, "--listen-addr", "9000"], 1, "missing port; use host:port")):
            with self.subTest(words):
                done = command(*words)
                self.assertEqual(done.returncode, code)
                self.assertIn(form, done.stderr)

    def test_help_begins_with_examples_that_parse_and_the_main_flags(self):
        directory = self.scratch()
        tls = certificates.make(directory)
        defaults = directory / "defaults.yml"
        defaults.write_text("{}")
        files = {"ca.crt": tls.ca, "proxy.crt": tls.cert, "proxy.key": tls.key, "proxy.yml": defaults, "etcd.conf.yml": defaults}
        for program, without_effect in ((member_program(), "--check-config"), (support.PROXY, "--check-config"), (GATEHOUSECTL, "--help")):
            sections = command(program, "--help").stdout.split("\n\n")
            self.assertEqual([text.partition("\n")[0] for text in sections[1:4]], ["Usage:", "Examples:", "Main flags:"])
            examples = re.findall(r"(?m)^  gatehouse\S+ (.*)", sections[2].replace("\\\n", ""))
            self.assertEqual(len(examples), 3)
            for example in examples:
                done = command(program, *(files.get(word, word) for word in example.split()), without_effect)
                self.assertEqual(done.returncode, 0, done)


class Commands(support.Case):
    def test_only_arguments_without_an_effect_get_a_warning(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))
        done = tool(members[0], "get", "a", "--password=b")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("--password has no effect without --user", done.stderr)
        for line in ("put a* b*", "get a b", "del --prefix /a/", "endpoint status", "endpoint hashkv --cluster", "defrag"):
            self.assertEqual(tool(members[0], *line.split())[::2], (0, ""), line)

    def test_trouble_with_a_variable_is_a_sentence(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))
        get = [GATEHOUSECTL, f"--endpoints={members.endpoint}", "get", "a"]
        done = command("env", f"ETCDCTL_ENDPOINTS={members.endpoint}", *get)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"\AError: conflicting environment variable: .* unset ETCDCTL_ENDPOINTS\n\Z")
        done = command("env", "ETCDCTL_COMMAND_TIMEOUT=30", *get)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"\AError: ETCDCTL_COMMAND_TIMEOUT: .*missing unit")

    def test_commands_for_one_member_say_that_they_reached_a_proxy(self):
        members = self.enterContext(EtcdCluster(3, self.scratch(), kind=OURS))
        proxy = self.proxy(members.endpoints)
        for line in ("endpoint status", "endpoint hashkv", "defrag", f"move-leader {members.id_of(members.leader())}"):
            self.assertIn(f"{proxy.endpoint} is a proxy", tool(proxy, *line.split()).stderr, line)
        for line in ("endpoint hashkv", "defrag"):
            done = tool(f"{members[0].endpoint},{proxy.endpoint}", *line.split())
            self.assertEqual(done.returncode, 1, done)
            self.assertIn(f"Error: {proxy.endpoint} is a proxy", done.stderr)
        for line in ("endpoint health", "endpoint status --cluster"):
            self.assertEqual(tool(proxy, *line.split())[::2], (0, ""), line)

        address = f"127.0.0.1:{cluster.free_port()}"
        self.serving(support.PROXY, "--endpoints", ",".join(members.endpoints), "--listen-addr", address)
        done = tool(address, "migrate", "check")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("pass a member's own address in --endpoints", done.stderr)

    def test_a_dead_member_does_not_hide_behind_another_ones_address(self):
        members = self.enterContext(EtcdCluster(3, self.scratch(), kind=OURS))
        moved, other = members.followers()
        # Like a member that advertises localhost, when the tool runs on the host of another one.
        alias = other.client_url.replace("127.0.0.1", "localhost")
        moved.stop()
        moved.argv[moved.argv.index("--advertise-client-urls") + 1] = alias
        moved.start()
        wait_for(lambda: alias in tool(other, "member", "list").stdout, "the new client URL")
        moved.kill()
        for line in ("endpoint health --cluster", "endpoint status --cluster", "defrag --cluster", "migrate check"):
            done = tool(other, *line.split())
            self.assertEqual((done.returncode, done.stdout), (1, ""), line)
            self.assertIn(f"answers at {alias}", done.stderr)

    def test_a_member_that_has_not_started_is_named(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))
        cluster.ctl(members[0], "member", "add", "late", "--learner", f"--peer-urls=http://127.0.0.1:{cluster.free_port()}")
        done = tool(members[0], "endpoint", "health", "--cluster")
        self.assertEqual(done.returncode, 0, done)
        self.assertIn("has not started, and is left out", done.stderr)

    def test_an_http_check_of_a_tls_port_suggests_https(self):
        members, tls = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS)), certificates.make(self.scratch())
        port = cluster.free_port()
        self.daemon("openssl", "s_server", "-www", "-accept", f"127.0.0.1:{port}", "-cert", tls.cert, "-key", tls.key, name="web")
        proxy = self.proxy(members.endpoints, f"--data-dir={self.scratch()}")
        command(GATEHOUSECTL, "service", "add", "a", f"--proxy={proxy.endpoint}", f"--port={port}", "--check=http", "--interval=200ms")
        self.assert_logs(proxy, "if the port uses TLS, use an https check")


class Permissions(support.Case):
    kind, anonymous_error = OURS, "Error: etcdserver: user name is empty\n"

    def setUp(self):
        super().setUp()
        self.tls = tls = certificates.make(self.scratch())
        self.member = self.enterContext(EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4"], tls=tls, kind=self.kind))[0]
        self.front = self.proxy([self.member.client_url], f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}",
                                f"--data-dir={self.scratch()}")
        for line in ("user add root:pw", "user grant-role root root", "user add app:pw", "role add app",
                     "role grant-permission app read --prefix /app/", "user grant-role app app", "auth enable"):
            cluster.ctl(self.front, *line.split(), program=GATEHOUSECTL)

    def test_a_denied_command_names_what_is_missing(self):
        denied = "Error: etcdserver: permission denied\n"
        self.assertEqual(tool(self.front, "get", "/b", "--user=app:pw")[::2], (1, denied))
        warning = "Warning: no --user was given, and the cluster has authentication enabled\n"
        self.assertEqual(tool(self.front, "get", "/app/a")[::2], (1, warning + self.anonymous_error))

        add = [GATEHOUSECTL, "service", "add", "web", f"--proxy={self.front.endpoint}", "--port=1", "--user=app:pw"]
        key = re.search(r"must be allowed to write the key (/skydns/\S+): etcdserver: permission denied", command(*add).stderr)[1]
        self.assertEqual(tool(self.front, "--user=root:pw", "role", "grant-permission", "app", "write", key).returncode, 0)
        self.assertIn(f"the proxy may not write {key} (etcdserver: permission denied); give the proxy a --user", command(*add).stderr)

    def test_a_certificate_over_http_gets_a_warning(self):
        app = certificates.make(self.scratch(), authority=self.tls, subject="/CN=app")
        files = [f"--cacert={app.ca}", f"--cert={app.cert}", f"--key={app.key}"]
        warning = "Warning: no --user was given, and the certificate is not used over http://; add --user\n"
        self.assertEqual(tool(self.front.url, *files, "get", "/app/a")[::2], (1, warning + self.anonymous_error))
        self.assertEqual(tool(self.front.url, *files, "get", "/app/a", "--user=app:pw")[::2], (0, ""))
        self.assertEqual(tool(self.member.client_url, *files, "get", "/app/a")[::2], (0, ""))
        self.assertEqual(tool(self.member.client_url, *files, "get", "/b")[::2], (1, "Error: etcdserver: permission denied\n"))

    def test_a_key_in_the_wrong_place_or_encoding_gets_a_hint(self):
        def request(method, path, body=None):
            return etcd_rest.request(self.front.port, method, path, body, {"authorization": f"Basic {etcd_rest.b64('app:pw')}"})

        response = request("GET", "/v3/key/app/a")
        self.assertEqual(response.status, 404)
        self.assertIn("/v3/key?key=", json.loads(response.data)["message"])
        self.assertEqual(json.loads(request("GET", "/v3/keys").data)["message"], "Not Found")

        response = request("POST", "/v3/kv/range", {"key": "/app/a"})
        self.assertEqual((response.status, json.loads(response.data)["message"]), (403, "etcdserver: permission denied"))
        self.assertRegex(response.getheader("x-gatehouse-hint"), r"base64.*\?encoding=text")
        for key, status in (("/app/a", 200), ("/b", 403)):
            response = request("POST", "/v3/kv/range?encoding=text", {"key": key})
            self.assertEqual((response.status, response.getheader("x-gatehouse-hint")), (status, None))


@needs_go
class PermissionsOfEtcd(Permissions):
    kind, anonymous_error = cluster.ETCD_37, "Error: etcdserver: permission denied\n"


if __name__ == "__main__":
    support.main()
