#!/usr/bin/env tests/python
"""Another site calls every route from a Chromium that holds a client certificate. It learns nothing and changes nothing.

    origins_test.py [--proxy PROGRAM] [TEST]
"""

import functools
import http.server
import json
import os
import re
import threading

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, fetch
from tests.e2e.route_tables_test import AGENT_WRITES, HTTP_WRITES, REFUSED, get_paths
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.ui import browser

PUBLIC = r"/(proxy/)?(health|metrics)|/(livez|readyz).*|/version|/openapi.json|/ui|/debug/vars|/v3/auth/status"
# Valid for most RPCs at once, as unknown fields are ignored.
BODY = json.dumps({"key": b64("/k"), "value": b64("forged"), "TTL": 600, "ID": 7, "name": "root", "create_request": {"key": b64("/k")},
                   "success": [{"request_put": {"key": b64("/k")}}]})
# Returns the responses that the page can read. The others show only in their effects.
CALL = """async ([origin, lines, content]) => {
  const read = [];
  for (const line of lines) {
    const [method, path] = line.split(" ");
    const ways = [{}, {mode: "no-cors", credentials: "include"}, {headers: {"content-type": "application/json"}},
                  {headers: {authorization: ""}}];
    await Promise.all(ways.map(async way => {
      try {
        const response = await fetch(origin + path, {method, body: method === "GET" ? null : content, signal: AbortSignal.timeout(20000), ...way});
        if (!response.ok) return;
        const reader = response.body?.getReader();
        read.push([path, new TextDecoder().decode((await reader?.read())?.value)]);
        await reader?.cancel();
      } catch {}
    }));
  }
  for (const path of ["/v3/watch", "/v3/kv/put", "/v3/lease/grant"]) {
    await new Promise(done => {
      const socket = new WebSocket(origin.replace("http", "ws") + path);
      socket.onopen = () => socket.send(content);
      socket.onmessage = ({data}) => done(read.push([path, data]));
      socket.onclose = done;
    });
  }
  return read;
}"""


class Origins(AuthCase):
    def setUp(self) -> None:
        super().setUp()
        from playwright.sync_api import sync_playwright

        self.chromium = self.enterContext(sync_playwright()).chromium.launch(
            executable_path=CHROMIUM, args=["--no-sandbox"] if os.geteuid() == 0 else [])
        self.addCleanup(self.chromium.close)
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.scratch())
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.shutdown)
        self.site = f"http://localhost:{site.server_port}"

        self.nameless = tls = certificates.make(self.scratch())
        self.root = certificates.make(self.scratch(), subject="/CN=root", authority=tls)
        key = self.scratch() / "key"
        key.write_text("k" * 32)
        self.admin = self.users("--enable-v2", "--cors=*", f"--auth-token=jwt,sign-method=HS256,priv-key={key}", tls=tls)
        for name in ("/k", "/v2/k"):
            self.admin.put(name, "private")
        self.front = self.proxy([self.admin.member.client_url], f"--cert-file={tls.cert}", f"--key-file={tls.key}", "--enable-v2",
                                "--cors=*", f"--trusted-ca-file={tls.ca}", f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}",
                                f"--user-token-key={key}", "--user-token-method=HS256", f"--user=root:{PASSWORD}")
        wait_for(lambda: fetch(self.front.endpoint, "/v2/keys/k", certificate=self.root)[0] == 200, "the proxy to sign valid tokens")

    def state(self) -> list[object]:
        return [self.admin.as_root(path) for path in ("auth/status", "lease/leases", "cluster/member/list")]  # with the revision

    def walk(self, endpoint: str, held: certificates.Certificates) -> None:
        origin = f"https://{endpoint}"
        page = self.chromium.new_context(ignore_https_errors=True, client_certificates=[
            {"origin": origin, "certPath": str(held.cert), "keyPath": str(held.key)}]).new_page()
        self.assertEqual("private" in page.goto(f"{origin}/v2/keys/k").text(), held is self.root, "the user's own visit")
        rpcs = re.findall(r'\.rest_path = "(.*?)"', (cluster.ROOT / "etcd/rpcs.cc").read_text())
        self.assertGreater(len(rpcs), 40)
        lines = [*(f"GET {path}" for path in get_paths()), *(f"POST /v3{path}" for path in rpcs), *HTTP_WRITES, *AGENT_WRITES,
                 "PUT /v3/key?key=/k", "DELETE /v3/key?key=/k"]
        before = self.state()
        page.goto(self.site)
        read = page.evaluate(CALL, [origin, lines, BODY])
        self.assertIn("/version", dict(read), "the other site reaches the server")
        # A stream reports a refusal in its body; Observe just ends.
        answered = [(path, text) for path, text in read if not re.search(REFUSED, text) and (path, text) != ("/v3/election/observe", "")]
        self.assertFalse({path: text[:200] for path, text in answered if not re.fullmatch(PUBLIC, path)})
        self.assertEqual(self.state(), before)

    def test_member(self) -> None:
        self.walk(self.admin.member.endpoint, self.root)

    def test_member_with_a_certificate_without_a_user(self) -> None:
        self.walk(self.admin.member.endpoint, self.nameless)

    def test_proxy(self) -> None:
        self.walk(self.front.endpoint, self.root)

    def test_by_default_other_sites_reach_nothing(self) -> None:
        """Without users or TLS, from another origin and from a name that leads to the port."""
        etcd = self.users(enabled=False)
        chromium = self.chromium.browser_type.launch(executable_path=CHROMIUM, args=[
            "--no-sandbox", "--host-resolver-rules=MAP rebound.test 127.0.0.1"])
        self.addCleanup(chromium.close)
        page = chromium.new_page()
        lines = ["GET /version", "GET /v3/key?key=/k", "PUT /v3/key?key=/k", "POST /v3/kv/put", "POST /v3/kv/range"]
        for server in (etcd.member, self.proxy(etcd.etcd.endpoints)):
            own = f"http://{server.endpoint}"
            rebound = own.replace("127.0.0.1", "rebound.test")
            page.goto(self.site)
            self.assertEqual(page.evaluate(CALL, [own, lines, BODY]), [])
            self.assertEqual(page.goto(f"{rebound}/version").status, 421)
            self.assertEqual(page.evaluate(CALL, [rebound, lines, BODY]), [])
            self.assertEqual(page.goto(f"{own}/v3/key?key=/k").status, 404, "nothing was written")

    def test_another_site_may_link_to_the_server_but_not_embed_it(self) -> None:
        url = f"http://{self.users(enabled=False).member.endpoint}/v3/key?key=/k"
        page = self.chromium.new_page()
        for markup, status in ((f'<object data="{url}"></object>', 403), (f'<iframe src="{url}"></iframe>', 403),
                               (f'<a href="{url}">key</a>', 404)):
            page.goto(self.site)
            with page.expect_response(url) as response:
                page.set_content(markup)
                page.evaluate("document.querySelector('a')?.click()")
            self.assertEqual(response.value.status, status, markup)


if __name__ == "__main__":
    CHROMIUM = browser.find()
    support.main()
