#!/usr/bin/env tests/python
"""The page's header: the release, and the offer to sign in."""

import re

from tests.lib import cluster
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go
from tests.ui import browser
from tests.ui.ui_case import PROGRAMS, UiCase, enable_auth, main, port_of, post


def offers_sign_in(page: browser.Page) -> bool:
    """Whether it does after three more polls."""
    for _ in range(3):
        page.page.wait_for_event("response", lambda response: response.url == f"{page.origin}/metrics")
    return page.page.is_visible("#who") or page.page.is_visible("#sign-in")


class Header(UiCase):
    def test_the_release_is_that_of_the_server(self) -> None:
        etcd = self.enterContext(cluster.EtcdCluster(1))
        for role, port, metrics in (("member", port_of(self.members().members[0]), "/metrics"), ("proxy", self.proxy_for(etcd).port, "/proxy/metrics")):
            page = self.open(port)
            release = page.text("#release")
            self.assertRegex(cluster.command(PROGRAMS[role], "--version")[1], rf"(?i)gatehouse.* {release}\b")
            self.assertRegex(release, r"^\d+\.\d+\.\d+")
            page.page.route(page.origin + metrics, lambda route: route.fulfill(body='gatehouse_build_info{version="9.8.7"} 1\n'))
            page.wait_for_text("#release", "9.8.7")

    def check_switching(self, members: cluster.EtcdCluster, page_port: int) -> None:
        port = port_of(members.members[0])

        def proposals() -> str:
            return cluster.http_get(port, "/metrics")[1].decode().split("\netcd_server_proposals_committed_total ")[1].split()[0]

        page = self.open(page_port)
        page.wait_for_text("#leader", "m0")
        before = proposals()
        self.assertEqual((offers_sign_in(page), proposals()), (False, before))
        enable_auth(port, {})
        page.page.wait_for_selector("#who")
        before = proposals()
        self.assertEqual((offers_sign_in(page), proposals()), (True, before))
        page.go("keys")
        page.page.wait_for_selector("#sign-in")
        self.assertEqual(page.overflowing_on_a_phone(), [])
        self.assertTrue(post(page_port, "/v3/auth/disable", {}, user="root:pw"))
        for selector in ("#who", "#sign-in"):
            page.page.wait_for_selector(selector, state="hidden")

    def test_sign_in_follows_authentication_on_a_member(self) -> None:
        members = self.members()
        self.check_switching(members, port_of(members.members[0]))

    def test_sign_in_follows_authentication_in_front_of_etcd_3_4(self) -> None:
        etcd = self.enterContext(cluster.EtcdCluster(1, flags=["--bcrypt-cost=4"]))
        self.check_switching(etcd, self.proxy_for(etcd).port)

    def test_sign_in_without_a_leader(self) -> None:
        for enabled in (False, True):
            for name, members in (("Gatehouse", self.members(2)), ("etcd", self.enterContext(cluster.EtcdCluster(2)))):
                with self.subTest(name, enabled=enabled):
                    leader = members.leader()
                    port, proxy = port_of(leader), self.proxy_for(members)
                    if enabled:
                        enable_auth(port, {})
                    next(each for each in members.members if each is not leader).kill()
                    cluster.wait_for(lambda port=port: "\netcd_server_has_leader 0" in cluster.http_get(port, "/metrics")[1].decode(), "no leader")
                    page = self.open(proxy.port)
                    self.assertEqual(offers_sign_in(page), enabled)
                    page.close()

    def check_refusals(self, members: cluster.EtcdCluster) -> None:
        port = port_of(members.members[0])
        enable_auth(port, {})
        proxy = self.proxy_for(members)
        page = self.open(proxy.port)

        def failed_paths() -> list[str]:
            self.assertTrue(offers_sign_in(page))
            return sorted(re.findall(r"'url': 'http://[^/]*([^']*)", each)[0] for each in page.errors)

        self.assertEqual(failed_paths(), ["/v3/maintenance/status"])
        page.errors.clear()
        page.sign_in("app", "pw")
        page.go("services")
        page.wait_for_part("#services-note", "must be allowed to read the prefix /skydns/")
        self.assertEqual(failed_paths(), ["/cluster/services?state=all", "/cluster/services?state=lost"])
        grant = {"name": "app", "perm": {"permType": "READ", "key": b64("/skydns/"), "range_end": b64("/skydns0")}}
        self.assertTrue(post(proxy.port, "/v3/auth/role/grant", grant, user="root:pw"))
        page.wait_for_text("#service-count", "0")

    def test_refused_requests_are_not_repeated(self) -> None:
        self.check_refusals(self.members())

    @needs_go
    def test_refused_requests_are_not_repeated_in_front_of_etcd(self) -> None:
        self.check_refusals(self.enterContext(cluster.EtcdCluster(1, kind=cluster.ETCD_37, flags=["--bcrypt-cost=4"])))

    def test_a_refusal_as_another_origin_shows_its_remedy(self) -> None:
        foreign = {"origin": "http://front.test"}  # as behind a reverse proxy that rewrites the host
        page = self.open(self.proxy_for(self.members()).port)
        page.page.route("**/v3/lease/leases", lambda route: route.fulfill(response=route.fetch(headers=foreign)))
        page.go("keys")
        page.page.click("#list-leases")
        page.wait_for_part("#leases-note", "must set X-Forwarded-Host")

    def test_a_denial_by_the_proxy_is_no_reason_to_sign_in(self) -> None:
        page = self.open(self.proxy_for(self.members()).port)
        page.page.route("**/v3/lease/leases", lambda route: route.fulfill(status=403, json={"code": 7, "message": "not on this route"}))
        page.go("keys")
        page.page.click("#list-leases")
        page.wait_for_text("#leases-note", "not on this route.")
        self.assertFalse(page.page.is_visible("#who"))


if __name__ == "__main__":
    main()
