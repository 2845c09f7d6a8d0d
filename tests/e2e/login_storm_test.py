#!/usr/bin/env tests/python
"""More logins than a member can verify.    login_storm_test.py [--proxy PROGRAM] [TEST]"""

import os
import pathlib
import socket
import time

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, etcd_grpc
from tests.e2e.gone_clients_test import begin
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import try_post

LOGINS = 60


def cpu_ticks(daemon):
    fields = pathlib.Path(f"/proc/{daemon.process.pid}/stat").read_text().rpartition(")")[2].split()
    return int(fields[11]) + int(fields[12])


class LoginStorm(AuthCase):
    def setUp(self):
        super().setUp()
        allowed = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, [min(allowed)])
        self.accounts = self.users("--bcrypt-cost=10")
        self.member = self.accounts.member

    def start_logins(self, server, count):
        def received():
            samples = support.metrics(server.health_port, "/metrics") if server is self.member else support.metrics(server.port)
            return support.total(samples, "grpc_server_started_total", grpc_method="Authenticate")

        expected = received() + count
        method = self.client(server.endpoint).channel.unary_unary("/etcdserverpb.Auth/Authenticate")
        logins = [method.future(etcd_grpc.message(f1="app", f2=PASSWORD), timeout=120) for _ in range(count)]
        wait_for(lambda: received() >= expected, "the logins to arrive")
        return logins

    def test_abandoned_logins_are_not_hashed(self):
        def ticks_for_four_logins(server, abandoned):
            # The four are in the middle of the queue, so that they finish last.
            gone = self.start_logins(server, abandoned // 2)
            logins = self.start_logins(server, 4)
            gone += self.start_logins(server, abandoned // 2)
            for login in gone:
                login.cancel()
            before = cpu_ticks(self.member)
            for login in logins:
                login.result()
            return cpu_ticks(self.member) - before

        before = cpu_ticks(self.member)
        ticks_for_four_logins(self.member, 0)
        alone = cpu_ticks(self.member) - before
        for server in (self.member, self.proxy([self.member.endpoint])):
            self.assertLess(ticks_for_four_logins(server, 2 * LOGINS), 5 * alone, server.name)

    def test_rest_clients_that_give_up_cancel_their_logins(self):
        port = int(self.member.endpoint.rpartition(":")[2])
        login = ("/v3/auth/authenticate", {"name": "app", "password": PASSWORD})
        with begin(port, *login) as patient:
            patient.shutdown(socket.SHUT_WR)
            self.assertIn(b"200 OK", support.read_all(patient))
        clients = [begin(port, *login) for _ in range(3 * LOGINS)]
        self.start_logins(self.member, 1)[0].result()
        time.sleep(1)  # their timeout
        for client in clients:
            client.close()
        wait_for(lambda: support.total(support.metrics(self.member.health_port, "/metrics"), "grpc_server_handled_total",
                                       grpc_method="Authenticate", grpc_code="Canceled") > LOGINS, "the cancellations", 10)

    def test_a_long_password_is_hashed_once_and_forgotten_when_it_changes(self):
        def log_in(password):
            before = cpu_ticks(self.member)
            status, _ = try_post(self.member, "/v3/auth/authenticate", {"name": "app", "password": password})
            return status, cpu_ticks(self.member) - before

        old, new = "o" * 48, "n" * 48
        self.accounts.as_root("auth/user/changepw", name="app", password=old)
        statuses, ticks = zip(*(log_in(old) for _ in range(20)), strict=True)
        self.assertEqual(set(statuses), {200})
        self.assertLess(sum(ticks), 8 * ticks[0])
        self.assertEqual([log_in(new)[0], log_in(new)[0]], [400, 400])
        self.accounts.as_root("auth/user/changepw", name="app", password=new)
        self.assertEqual([log_in(old)[0], log_in(new)[0]], [400, 200])

    def test_neither_new_nor_old_logins_wait_for_the_whole_queue(self):
        old = self.start_logins(self.member, 4)
        middle = self.start_logins(self.member, LOGINS)
        for login in old + self.start_logins(self.member, 1):
            login.result()
        self.assertGreater(sum(not login.done() for login in middle), LOGINS // 4)


if __name__ == "__main__":
    support.main()
