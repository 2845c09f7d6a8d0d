#!/usr/bin/env tests/python
"""The S3 client's connections, retries and credentials, against a local mock of S3 and STS."""

import itertools
import json
import signal

from tests.e2e import backup_support, support
from tests.e2e.backup_support import metric, pairs, put, wait_for_backup
from tests.lib.cluster import start_together, wait_for
from tests.lib.s3_server import S3Server, error


class S3Client(backup_support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = S3Server()
        self.addCleanup(self.server.stop)
        self.files = self.scratch()
        self.target = "s3://backups/prod"
        self.environment = {
            **self.server.environment, "AWS_ENDPOINT_URL_STS": self.server.environment["AWS_ENDPOINT_URL_S3"], "AWS_PROFILE": "etcd",
            "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_WEB_IDENTITY_TOKEN_FILE": "",
            "AWS_CONFIG_FILE": str(self.files / "config"), "AWS_SHARED_CREDENTIALS_FILE": str(self.files / "credentials")}

    def write(self, name: str, text: str, encoding: str = "utf-8") -> None:
        (self.files / "new").write_text(text, encoding)
        (self.files / "new").rename(self.files / name)

    def accept_only(self, token: str) -> None:
        self.server.fault = lambda request, _: None if request.headers["x-amz-security-token"] == token else error(400, "ExpiredToken")

    def test_late_credentials_and_reused_connections(self) -> None:
        (member,) = self.members(1)
        self.found_without_backup(member)
        start_together(member)
        self.assertIn(f"{self.files}/credentials", self.assert_logs(member, "no S3 credentials"))
        self.write("credentials", '[etcd]\r\naws_access_key_id = "test-key" # new\r\naws_secret_access_key = test-secret', "utf-16")
        while len(self.server.requests) < 20:
            wait_for_backup(member, put(member, "k"))
        self.assertLessEqual(self.server.connections, 4)

    def test_a_role_beside_keys_is_refused(self) -> None:
        self.write("credentials", "[etcd]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\nrole_arn = a:b")
        for check in (["--check-config"], []):
            (member,) = self.members(1, *check)
            member.spawn()
            self.assertEqual(member.process.wait(30), 1)
            self.assertIn("profile etcd: role_arn requires", member.log())
        self.assertIn("profile etcd: role_arn requires", self.tool("backup", "list", self.target, code=1))
        self.assertEqual(self.server.requests, [])

    def test_a_lost_segment_that_only_a_second_head_names(self) -> None:
        self.environment.update(self.server.environment)
        member, objects = self.member(), self.server.objects

        def named_by_a_second_head() -> bool:
            wait_for_backup(member, put(member, "k"))
            return "/head2-" in [key for method, key in self.server.requests if method == "PUT" and "/head" in key][-1]

        wait_for(named_by_a_second_head, "a second head")
        expected = pairs(member)
        member.kill()
        self.assertEqual(pairs(self.restored()), expected)
        del objects[max(key for key in objects if key.endswith(".log"))]
        self.assertIn("is missing", self.tool("backup", "verify", self.target, code=1))
        self.assertIn("is missing", self.restore(member, code=1))

    def test_the_first_two_attempts_of_every_request_fail(self) -> None:
        self.environment.update(self.server.environment)
        outcomes: dict[str, itertools.cycle] = {}
        self.server.fault = lambda request, _: next(
            outcomes.setdefault(request.requestline, itertools.cycle([error(500, "InternalError"), (0, b""), None])))
        member = self.member()
        wait_for_backup(member, put(member, "k"))
        self.assertEqual(metric(member, "failures_total"), 0)
        expected = pairs(member)
        member.kill()
        self.assertEqual(pairs(self.restored()), expected)

    def test_web_identity_is_refreshed_with_the_rotated_token(self) -> None:
        self.environment.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.files / "token"), AWS_ROLE_ARN="arn:aws:iam::0:role/test")
        self.server.session_lifetime_s = 3
        self.write("token", "first\n")
        member = self.member()
        self.write("token", "second\n")
        wait_for(lambda: self.server.put_headers[-1]["x-amz-security-token"] == "session-second", "new credentials")
        self.assertEqual(metric(member, "failures_total"), 0)

    def test_process_runs_again_when_its_credentials_are_revoked(self) -> None:
        self.write("config", f'[profile etcd]\ncredential_process = cat "{self.files}/the keys"')
        keys = {"Version": 1, "AccessKeyId": "test-key", "SecretAccessKey": "test-secret"}
        self.write("the keys", json.dumps({**keys, "SessionToken": "first"}))
        self.accept_only("first")
        member = self.member()
        self.write("the keys", json.dumps({**keys, "SessionToken": "second"}))
        self.accept_only("second")
        wait_for_backup(member, put(member, "k"))
        self.assertEqual(metric(member, "failures_total"), 0)

    def test_a_failing_process_reveals_no_secret(self) -> None:
        for command, cause in (("echo hunter2", "not a JSON object"), ("yes hunter2", "more than 32768 bytes"),
                               ("sh -c 'echo hunter2 >&2; exit 3'", "exit code 3"), ("/missing hunter2", "no such file")):
            self.write("config", f"[profile etcd]\ncredential_process = {command}")
            output = self.tool("backup", "list", self.target, code=1)
            self.assertIn(cause, output)
            self.assertNotIn("hunter2", output)

    def test_a_hanging_process_delays_neither_clients_nor_shutdown(self) -> None:
        self.write("config", f"[profile etcd]\ncredential_process = sh -c 'touch {self.files}/started; sleep 60'")
        (member,) = self.members(1)
        self.found_without_backup(member)
        start_together(member)
        wait_for((self.files / "started").exists, "the process")
        put(member, "k")
        self.assertEqual(member.stop(timeout_s=10), -signal.SIGTERM)


if __name__ == "__main__":
    support.main()
