#!/usr/bin/env tests/python
"""/openapi.json, checked by a validator, generated clients and schemathesis. GATEHOUSE_SEED selects other requests."""

import json
import os
import re
import shutil
import subprocess
import sys

from tests.e2e import support
from tests.e2e.rest_support import RestCase
from tests.lib import cluster, seeds
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, request

TOOLS = ("openapi-spec-validator==0.9.0", "openapi-python-client==0.29.1", "schemathesis==4.32.5")
GENERATOR = "openapi-generator-cli==7.29.0"
TYPESCRIPT = "typescript@5.9.3"
LEASE = str(2**63 - 25)  # a double cannot hold it
ROOT_LOGIN = {"authorization": f"Basic {b64('root:secret')}"}
# These never end, wait for other clients, or would reconfigure the cluster and make it dial generated URLs. So would the
# checks of a generated service.
NOT_FUZZED = "^(Watch|PollWatch|Observe|Lock|Campaign|Snapshot|Member(Add|Remove|Update)|Alarm|Downgrade|Auth(En|Dis)able|AddService)$"
PROXY_ONLY = "^(ListServiceTargets|(Remove|Drain|Resume)(Service|Host)|(Pass|Fail)Check)$"
CLIENT_PROGRAM = """
import io, sys
from generated import AuthenticatedClient, Client, models as m
from generated.api.auth import authenticate
from generated.api.key import delete_key, get_key, put_key
from generated.api.kv import range_, txn
from generated.types import File

login = authenticate.sync(client=Client(sys.argv[1]), body=m.AuthenticateRequest(name="root", password="secret"))
client = AuthenticatedClient(sys.argv[1], login.token)
tag = put_key.sync_detailed(client=client, key="foo", ttl=60, body=File(io.BytesIO(b"one"))).headers["etag"]
same = m.Compare(key="Zm9v", target=m.CompareCompareTarget.MOD, mod_revision=tag.strip('"'))
put = m.RequestOp(request_put=m.PutRequest(key="Zm9v", value="dHdv"))
print(txn.sync(client=client, body=m.TxnRequest(compare=[same], success=[put])).succeeded)
print(range_.sync(client=client, prefix=True, body=m.RangeRequest(key="Zg==")).kvs[0].value)
print(get_key.sync(client=client, key="foo").payload.read().decode())
print(delete_key.sync(client=client, key="foo", if_match=tag).code)
"""


class OpenApi(RestCase):
    packages = ""

    def setUp(self):
        super().setUp()
        self.directory = self.scratch()
        admin = self.users()
        self.both = (admin.member, self.proxy(admin.etcd.endpoints))
        self.admin = admin
        self.document = self.expect(200, admin.member, "GET", "/openapi.json").data
        (self.directory / "openapi.json").write_bytes(self.document)

    def run_tool(self, *argv, env=None):
        if not shutil.which(argv[0]):
            self.skipTest(f"{argv[0]} is not installed")
        done = subprocess.run(argv, cwd=self.directory, capture_output=True, env=env, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def python(self, *arguments):
        return self.run_tool(sys.executable, "-S", *arguments, env={"PYTHONPATH": self.packages, "HOME": str(self.directory)})

    def generate(self, language):
        """Runs OpenAPI Generator without options, and puts the programs of openapi/ beside its output."""
        packages = self.run_tool(cluster.ROOT / "tests/lib/pip_install", sys.executable, "openapi", GENERATOR).strip()
        self.run_tool("java", "-XX:TieredStopAtLevel=1", "-jar", f"{packages}/openapi_generator_cli/openapi-generator.jar", "generate",
                      "-i", "openapi.json", "-g", language, "-o", "generator")
        shutil.copytree(cluster.ROOT / "tests/e2e/openapi", self.directory, dirs_exist_ok=True)

    def get_json(self, server, path):
        return json.loads(request(server, "GET", path, None, ROOT_LOGIN).data)

    def application_host(self):
        proxy = self.proxy(self.admin.etcd.endpoints, "--user=root:secret", "--services-group=shop", f"--data-dir={self.scratch()}",
                           f"--metrics-addr=http://127.0.0.1:{cluster.free_port()}")
        wait_for(lambda: self.get_json(proxy, "/cluster/hosts"), "the host's record")
        return proxy

    def client_arguments(self):
        self.admin.as_root("lease/grant", ID=LEASE, TTL=3600)
        proxy = self.application_host()
        return proxy.url, self.post(proxy, "/v3/auth/authenticate", {"name": "root", "password": "secret"})["token"], LEASE

    def assert_described(self, value, schema, place):
        """Unlike a validator, this fails for a field that the schema does not name."""
        if "$ref" in schema:
            schema = json.loads(self.document)["components"]["schemas"][schema["$ref"].rpartition("/")[2]]
        self.assertEqual({dict: "object", list: "array", str: "string", int: "integer", bool: "boolean"}[type(value)], schema.get("type"), place)
        if isinstance(value, list):
            for item in value:
                self.assert_described(item, schema["items"], place)
        elif isinstance(value, dict):
            for name, item in value.items():
                self.assert_described(item, schema.get("additionalProperties") or schema["properties"].get(name, {}), f"{place} {name}")

    def test_the_document_is_valid_and_has_every_rpc(self):
        self.python("-m", "openapi_spec_validator", "openapi.json")
        self.assertEqual(self.expect(200, self.both[1], "GET", "/openapi.json").data, self.document)
        routes = {f"/v3{path}" for path in re.findall(r'rest_path = "([^"]+)"', (cluster.ROOT / "etcd/rpcs.cc").read_text())}
        self.assertEqual({path for path, item in json.loads(self.document)["paths"].items() if "post" in item}, routes | {"/local/services"})

    def test_a_generated_client(self):
        (self.directory / "config.yaml").write_text("post_hooks: []\n")
        self.python("-m", "openapi_python_client", "generate", "--path=openapi.json", "--config=config.yaml", "--meta=none",
                    "--output-path=generated", "--fail-on-warning")
        for server in self.both:
            self.assertEqual(self.python("-c", CLIENT_PROGRAM, f"http://{server.endpoint}").split(), ["True", "dHdv", "two", "9"])

    def test_a_typescript_client(self):
        self.generate("typescript-fetch")
        self.run_tool("npm", "install", "--prefix=.", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", TYPESCRIPT)
        self.run_tool("node", "node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--target", "es2022", "--module", "commonjs", "main.ts")
        self.assertEqual(self.run_tool("node", "main.js", *self.client_arguments()).split(),
                         [LEASE, "value", LEASE, "a.web.cluster.local", "shop", "deployment", "reboot"])

    def test_two_go_clients(self):
        env = os.environ | {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0", "GOFLAGS": "-mod=readonly -buildvcs=false"}
        self.generate("go")
        (self.directory / "generator/go.mod").unlink()  # makes it a package of the program's module
        self.run_tool("go", "tool", "oapi-codegen", "-generate=types,client", "-package=codegen", "-o=codegen/client.go", "openapi.json", env=env)
        self.run_tool("go", "build", "-o=main", ".", env=env)
        self.assertEqual(self.run_tool(self.directory / "main", *self.client_arguments()).split(), [LEASE, "shop", "one", LEASE, "shop", "two"])

    def test_only_small_values_are_numbers(self):
        document = json.loads(self.document)
        fields = [(each["name"], each["schema"]) for item in document["paths"].values() for operation in item.values() for each in operation["parameters"]]
        fields += [each for schema in document["components"]["schemas"].values() for each in schema.get("properties", {}).items()]
        wide = {name for name, schema in fields if schema.get("items", schema).items() >= {"type": "integer", "format": "int64"}.items()}
        # Times, sizes of reports and a 32-bit checksum, all far below 2^53.
        self.assertEqual(wide, {"ttl", "window", "leftovers_ms", "certificate_expiry", "limit", "depth", "hash", "min-healthy"})

    def test_every_field_of_the_services_is_described(self):
        document, proxy = json.loads(self.document), self.application_host()
        check = {"name": "c", "https": "/", "address": "127.0.0.1", "port": cluster.free_port(), "headers": {"a": "b"}, "status": ["200-204"], "tls": True,
                 "server-name": "localhost", "insecure-skip-verify": True, "interval": "1s", "timeout": "1s", "rise": 1, "fall": 1}
        service = {"name": "web", "instance": "a", "address": "127.0.0.1", "port": 80, "priority": 1, "weight": 1, "ttl": "9s", "text": "t",
                   "tags": ["eu"], "meta": {"v": "1"}, "remove-after": "1h", "checks": [check]}
        self.assert_described(service, {"$ref": "ServiceDeclaration"}, "the request")
        lost = {"host_name": "gone", "retention": 3600, "lost_at": "2026-01-01T00:00:00Z", "certificate_expiry": 2**32,
                "instances": {"local/cluster/db/gone": {"address": "127.0.0.2:1"}}}
        self.admin.as_root("kv/put", key=b64("/skydns-hosts/lost/gone"), value=b64(json.dumps(lost)))

        def check_response(method, path, query="", body=None):
            response = request(proxy, method.upper(), path + query, body, ROOT_LOGIN)
            self.assertTrue(response.status == 200 and json.loads(response.data), response.data)
            schema = document["paths"][path][method]["responses"]["200"]["content"]["application/json"]["schema"]
            self.assert_described(json.loads(response.data), schema, path)

        check_response("post", "/local/services", body=json.dumps(service))
        wait_for(lambda: self.get_json(proxy, "/cluster/services?state=failing")["instances"], "the check to fail")
        check_response("get", "/cluster/services", "?state=all")
        check_response("get", "/services", "?state=all")
        check_response("get", "/cluster/hosts")
        check_response("put", "/local/host/drain", "?until=restart")

    def test_responses_to_generated_requests_match_the_document(self):
        seed = seeds.announce(default=1)
        # etcd answers invalid lock and election requests with 500, which the document states.
        (self.directory / "schemathesis.toml").write_text(
            '[[operations]]\ninclude-path-regex = "^/v3/(lock|election)/"\nchecks.not_a_server_error.expected-statuses = ["2xx", "4xx", 500]\n')
        checks = "not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance"
        for server in self.both:
            absent = f"|{PROXY_ONLY}" if server is self.admin.member else ""
            output = self.python("-c", "from schemathesis.cli import schemathesis; schemathesis()", "run", "openapi.json",
                                 f"--url=http://{server.endpoint}", "--auth=root:secret", f"--seed={seed}", "--max-examples=10",
                                 "--phases=fuzzing", f"--checks={checks}", f"--exclude-operation-id-regex={NOT_FUZZED}{absent}",
                                 "--suppress-health-check=all")
            self.assertGreaterEqual(int(re.search(r"Tested: (\d+)", output)[1]), 45, output)
            server.check_alive()


if __name__ == "__main__":
    installed = subprocess.run([cluster.ROOT / "tests/lib/pip_install", sys.executable, "openapi", *TOOLS], stdout=subprocess.PIPE,
                               text=True, check=False)
    if installed.returncode != 0:
        print("skipped: the OpenAPI tools need pip and a Python package index")
        sys.exit(installed.returncode)
    OpenApi.packages = installed.stdout.strip()
    support.main()
