#!/usr/bin/env tests/python
"""/openapi.json, checked by a validator, a generated client and schemathesis. GATEHOUSE_SEED selects other requests."""

import json
import re
import subprocess
import sys

from tests.e2e import support
from tests.e2e.rest_support import RestCase
from tests.lib import cluster, seeds

TOOLS = ("openapi-spec-validator==0.9.0", "openapi-python-client==0.29.1", "schemathesis==4.32.5")
# These never end, wait for other clients, or would reconfigure the cluster and make it dial generated URLs.
NOT_FUZZED = "^(Watch|PollWatch|Observe|Lock|Campaign|Snapshot|Member(Add|Remove|Update)|Alarm|Downgrade|Auth(En|Dis)able)$"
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
        self.document = self.expect(200, admin.member, "GET", "/openapi.json").data
        (self.directory / "openapi.json").write_bytes(self.document)

    def python(self, *arguments):
        done = subprocess.run([sys.executable, "-S", *arguments], cwd=self.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={"PYTHONPATH": self.packages, "HOME": str(self.directory)}, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_the_document_is_valid_and_has_every_rpc(self):
        self.python("-m", "openapi_spec_validator", "openapi.json")
        self.assertEqual(self.expect(200, self.both[1], "GET", "/openapi.json").data, self.document)
        routes = {f"/v3{path}" for path in re.findall(r'rest_path = "([^"]+)"', (cluster.ROOT / "etcd/rpcs.cc").read_text())}
        self.assertEqual({path for path, item in json.loads(self.document)["paths"].items() if "post" in item}, routes)

    def test_a_generated_client(self):
        (self.directory / "config.yaml").write_text("post_hooks: []\n")
        self.python("-m", "openapi_python_client", "generate", "--path=openapi.json", "--config=config.yaml", "--meta=none",
                    "--output-path=generated", "--fail-on-warning")
        for server in self.both:
            self.assertEqual(self.python("-c", CLIENT_PROGRAM, f"http://{server.endpoint}").split(), ["True", "dHdv", "two", "9"])

    def test_responses_to_generated_requests_match_the_document(self):
        seed = seeds.announce(default=1)
        # etcd answers invalid lock and election requests with 500, which the document states.
        (self.directory / "schemathesis.toml").write_text(
            '[[operations]]\ninclude-path-regex = "^/v3/(lock|election)/"\nchecks.not_a_server_error.expected-statuses = ["2xx", "4xx", 500]\n')
        checks = "not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance"
        for server in self.both:
            output = self.python("-c", "from schemathesis.cli import schemathesis; schemathesis()", "run", "openapi.json",
                                 f"--url=http://{server.endpoint}", "--auth=root:secret", f"--seed={seed}", "--max-examples=10",
                                 "--phases=fuzzing", f"--checks={checks}", f"--exclude-operation-id-regex={NOT_FUZZED}",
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
