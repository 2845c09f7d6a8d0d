"""The base of the page's tests. Each runs as

    NAME_test.py [--member PROGRAM] [--proxy PROGRAM] [--screenshots DIRECTORY] [TEST]
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from tests.lib import cluster, etcd_rest
from tests.lib.etcd_rest import b64
from tests.ui import browser

PROGRAMS = {"member": str(cluster.ROOT / "build/release/bin/gatehouse-member"),
            "proxy": str(cluster.ROOT / "build/release/bin/gatehouse-proxy"), "screenshots": ""}
HOSTILE = '<img src=x onerror="window.hit=1"><script>window.hit=1</script>'


def post(port: int, path: str, body: object, timeout_s: float = 10.0, user: str = "") -> Any:
    """The decoded response of the REST gateway, or None if the request fails. `user` is NAME:PASSWORD."""
    headers = etcd_rest.JSON_TYPE | ({"authorization": f"Basic {b64(user)}"} if user else {})
    try:
        response = etcd_rest.request(port, "POST", path, json.dumps(body), headers, timeout_s=timeout_s)
    except etcd_rest.NO_RESPONSE:
        return None
    return json.loads(response.data) if response.status == 200 else None


def put(port: int, key: str | bytes, value: str | bytes = "", lease: int = 0) -> str:
    """Returns the revision."""
    return post(port, "/v3/kv/put", {"key": b64(key), "value": b64(value), "lease": lease})["header"]["revision"]


def port_of(member: cluster.Member) -> int:
    return int(member.endpoint.rsplit(":")[-1])


def enable_auth(port: int, grants: dict[str, str]) -> None:
    """Adds the users root and app, with the password pw. `grants` has app's permission for each folder."""
    steps: list[tuple[str, object]] = []
    for name in ("root", "app"):
        steps += [("user/add", {"name": name, "password": "pw"}), ("role/add", {"name": name}), ("user/grant", {"user": name, "role": name})]
    steps += [("role/grant", {"name": "app", "perm": {"permType": kind, "key": b64(folder), "range_end": b64(folder[:-1] + "0")}})
              for folder, kind in grants.items()]
    for path, body in (*steps, ("enable", {})):
        assert post(port, f"/v3/auth/{path}", body), path


class UiCase(unittest.TestCase):
    chromium: Any = None

    def members(self, size: int = 1, *flags: str) -> cluster.EtcdCluster:
        return self.enterContext(cluster.EtcdCluster(size, kind=PROGRAMS["member"], flags=["--bcrypt-cost=4", *flags]))

    def proxy_for(self, members: cluster.EtcdCluster, *flags: str) -> cluster.Proxy:
        return self.enterContext(cluster.Proxy(members.endpoints, PROGRAMS["proxy"], flags=flags))

    def scratch(self) -> pathlib.Path:
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gatehouse-ui-")))

    def nginx_for(self, url: str) -> int:
        """The port of an nginx that serves `url` below /etcd/, as the manual configures it."""
        subprocess.run([cluster.ROOT / "examples/zero-downtime/unpack"], check=True)
        home, port = self.scratch(), cluster.free_port()
        manual = (cluster.ROOT / "docs/reference/monitoring.md").read_text("utf-8")
        location = manual.split("```nginx\n")[1].split("```")[0].replace("http://127.0.0.1:23790", url)
        paths = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (home / "nginx.conf").write_text(f"""daemon off; master_process off; pid pid; events {{}}
            http {{ access_log off; {paths} server {{ listen 127.0.0.1:{port}; {location} }} }}""")
        nginx = cluster.Daemon("nginx", [cluster.ROOT / "build/nginx/usr/sbin/nginx", "-p", home, "-c", "nginx.conf", "-e", "stderr"], home)
        nginx.spawn()
        self.addCleanup(nginx.stop)
        cluster.wait_for(lambda: cluster.http_get(port, "/etcd/version"), "nginx")
        return port

    def open(self, port: int | str, path: str = "/ui", **context: object) -> browser.Page:
        page = browser.Page(self.chromium, port, path, **context)
        self.addCleanup(page.close)
        self.addCleanup(lambda: self.assertEqual(page.exceptions, []))
        return page

    def keep_screenshot(self, page: browser.Page, name: str) -> None:
        if PROGRAMS["screenshots"]:
            size = page.page.viewport_size
            for width in (390, 1280):
                page.page.set_viewport_size({"width": width, "height": 600})
                page.page.screenshot(path=f"{PROGRAMS['screenshots']}/{name}-{width}.png", full_page=True,
                                     clip={"x": 0, "y": 0, "width": width, "height": 1400})
            page.page.set_viewport_size(size)


def main() -> None:
    arguments = sys.argv[1:]
    while arguments[:1] and arguments[0][2:] in PROGRAMS:
        PROGRAMS[arguments[0][2:]] = str(pathlib.Path(arguments[1]).resolve())
        del arguments[:2]
    path = browser.find()
    from playwright.sync_api import sync_playwright
    with sync_playwright() as playwright:
        # Chromium's sandbox refuses root, who runs the tests in a container.
        UiCase.chromium = playwright.chromium.launch(executable_path=path, args=["--no-sandbox"] if os.geteuid() == 0 else [])
        unittest.main(module="__main__", argv=[sys.argv[0], "-v", *arguments], warnings="ignore")
