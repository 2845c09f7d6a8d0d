#!/usr/bin/env tests/python
"""Continuous backup to SeaweedFS and MinIO, with ordinary, versioned and locked buckets. botocore sets up the buckets and
recomputes signatures. It is always given a local endpoint and keys, so it looks for no others."""

import base64
import hashlib
import hmac
import http.server
import json
import os
import threading
import time
import urllib.parse

import botocore.auth
import botocore.session

from tests.e2e import backup_support, support
from tests.e2e.backup_support import pairs, put, wait_for_backup
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server, error

KEY, SECRET = "test-key", "test/secret+1"


class Buckets:
    """The cases for every server. setUp() calls connect()."""

    def install(self, script):
        code, path, err = cluster.command(cluster.ROOT / script, timeout_s=600)
        if code == cluster.SKIPPED:
            raise cluster.NotHere(err)
        self.assertEqual(code, 0, err)
        return path.strip()

    def connect(self, port, region="us-east-1"):
        session = botocore.session.Session()
        for name in ("config_file", "credentials_file"):
            session.set_config_variable(name, os.devnull)
        self.http = f"http://127.0.0.1:{port}"
        self.s3 = session.create_client("s3", region, endpoint_url=self.http, aws_access_key_id=KEY, aws_secret_access_key=SECRET,
                                        config=botocore.config.Config(proxies={}, defaults_mode="legacy", retries={"max_attempts": 7}))
        self.addCleanup(self.s3.close)
        self.target = "s3://backups/a b+c"
        self.environment = {"AWS_ENDPOINT_URL_S3": self.http, "AWS_ENDPOINT_URL_STS": self.http, "HOME": str(self.scratch()),
                            "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": ""}

    def back_up_expire_and_restore(self, *flags, megabytes=1):
        member = self.member("--backup-snapshot-interval=2s", "--backup-retention=1s", *flags)
        revision = max(put(member, f"large/{i}", os.urandom(1 << 20)) for i in range(megabytes))
        wait_for_backup(member, revision)
        wait_for(lambda: self.generations()[0]["snapshots"][0]["revision"] == revision, "older snapshots to expire")
        wait_for_backup(member, put(member, "last"))
        expected = pairs(member)
        member.kill()
        self.assertIn("intact", self.tool("backup", "verify", self.target, "--s3-endpoint", self.http))
        self.assertTrue(pairs(self.restored()) == expected)

    def describe_head(self):
        (generation,) = self.generations()
        return self.s3.head_object(Bucket="backups", Key=f"a b+c/{generation['generation']}/head")

    def test_versioned_bucket(self):
        self.s3.create_bucket(Bucket="backups")
        self.s3.put_bucket_versioning(Bucket="backups", VersioningConfiguration={"Status": "Enabled"})
        self.back_up_expire_and_restore()
        self.assertTrue(self.s3.list_object_versions(Bucket="backups")["DeleteMarkers"])

    def test_locked_bucket(self):
        self.s3.create_bucket(Bucket="backups", ObjectLockEnabledForBucket=True)
        self.s3.put_object_lock_configuration(Bucket="backups", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        self.back_up_expire_and_restore()
        self.assertEqual(self.describe_head()["ObjectLockMode"], "COMPLIANCE")


class SeaweedFS(Buckets, backup_support.Case):
    def setUp(self):
        super().setUp()
        weed = self.install("tests/oracle/seaweedfs")
        work = self.scratch()
        tls = certificates.make(self.scratch())
        identity = {"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (work / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = {f"{service}.port{kind}": cluster.free_port()
                 for service in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        ports["s3.port.https"] = cluster.free_port()
        server = self.daemon(
            weed, "server", f"-dir={work}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
            "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3",
            "-s3.port.iceberg=0", f"-s3.config={work}/s3.json", f"-s3.cert.file={tls.cert}", f"-s3.key.file={tls.key}",
            f"-s3.localSocket={work}/s3.sock", f"-filer.localSocket={work}/filer.sock",
            *(f"-{name}={port}" for name, port in ports.items()), name="seaweedfs",
            environment={"AWS_EC2_METADATA_DISABLED": "true", "WEED_S3_SSE_KEK": "11" * 32})
        wait_for(lambda: server.check_alive() and cluster.http_get(ports["s3.port"], "/"), "SeaweedFS")
        self.connect(ports["s3.port"])
        self.environment.update(AWS_ENDPOINT_URL_S3=f"https://127.0.0.1:{ports['s3.port.https']}", AWS_CA_BUNDLE=str(tls.ca))

    def test_encryption_and_refusals(self):
        self.s3.create_bucket(Bucket="backups")
        self.back_up_expire_and_restore("--backup-s3-sse=AES256", megabytes=10)
        self.assertEqual(self.describe_head()["ServerSideEncryption"], "AES256")
        self.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
        self.assertIn("SignatureDoesNotMatch", self.tool("backup", "list", self.target, code=1))
        self.environment["AWS_CA_BUNDLE"] = str(certificates.make(self.scratch()).ca)
        self.assertIn("certificate", self.tool("backup", "list", self.target, code=1))


class IdentityProvider(http.server.BaseHTTPRequestHandler):
    """The OpenID discovery document. Tokens are signed with the client secret, so there are no public keys."""

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"jwks_uri": f"http://127.0.0.1:{self.server.server_port}/", "keys": []}).encode())

    def log_message(self, *unused):
        pass


def web_token():
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    parts = ({"alg": "HS256", "typ": "JWT", "kid": "backup"}, {"aud": "backup", "sub": "member", "exp": int(time.time()) + 3600})
    signed = b".".join(encode(json.dumps(part).encode()) for part in parts)
    return signed + b"." + encode(hmac.digest(SECRET.encode(), signed, "sha256"))


class MinIO(Buckets, backup_support.Case):
    """The members are not told the server's region."""

    def setUp(self):
        super().setUp()
        provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), IdentityProvider)
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        self.addCleanup(provider.server_close)
        self.addCleanup(provider.shutdown)
        port = cluster.free_port()
        self.server = self.daemon(
            self.install("tests/oracle/minio"), "server", f"--address=127.0.0.1:{port}", self.scratch(), name="minio", environment={
                "HOME": str(self.scratch()), "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_SITE_REGION": "eu-west-1",
                "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on",
                "MINIO_IDENTITY_OPENID_CONFIG_URL": f"http://127.0.0.1:{provider.server_port}/",
                "MINIO_IDENTITY_OPENID_CLIENT_ID": "backup", "MINIO_IDENTITY_OPENID_CLIENT_SECRET": SECRET,
                "MINIO_IDENTITY_OPENID_ROLE_POLICY": "readwrite"})
        wait_for(lambda: self.server.check_alive() and (cluster.http_get(port, "/minio/health/cluster") or [0])[0] == 200, "MinIO")
        self.connect(port, "eu-west-1")

    def test_web_identity(self):
        self.s3.create_bucket(Bucket="backups")
        token = self.scratch() / "token"
        token.write_bytes(web_token())
        role = self.assert_logs(self.server, "arn:minio:iam:").split()[-1]
        self.environment.update(AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_WEB_IDENTITY_TOKEN_FILE=str(token), AWS_ROLE_ARN=role)
        self.back_up_expire_and_restore(megabytes=10)

    def test_listing_of_several_pages(self):
        self.s3.create_bucket(Bucket="backups")
        for i in range(1001):  # these sort before any generation
            self.s3.put_object(Bucket="backups", Key=f"a b+c/0&{i}")
        self.member().stop()
        self.assertEqual(len(self.generations()), 1)


class OldVersionedBucket(backup_support.Case):
    """A month's delete markers precede the first segment and the first part. The mock takes 15 s for a listing that passes them."""

    def setUp(self):
        super().setUp()
        self.server = S3Server()
        self.addCleanup(self.server.stop)
        self.target, self.environment = "s3://backups/prod", self.server.environment
        self.slow_listings = []

    def add_markers(self, directories):
        def skip_markers(request, _):
            query = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(request.path).query))
            if query.get("prefix", "").endswith(directories) and not {"start-after", "continuation-token"} & set(query):
                self.slow_listings.append(query["prefix"])
                time.sleep(15)
        self.server.fault = skip_markers

    def test_members_and_commands_do_not_pass_the_markers(self):
        member = self.member("--backup-snapshot-interval=2s", "--backup-retention=1s")

        def expire_the_present_snapshots():
            present = {key for key in dict(self.server.objects) if key.endswith(".snapshot")}
            wait_for(lambda: put(member, "k") and not present & set(dict(self.server.objects)), "snapshots to expire")
        for _ in range(2):
            expire_the_present_snapshots()
        member.stop()
        self.add_markers(("/log/", "/parts/"))
        member.start()
        expire_the_present_snapshots()
        wait_for_backup(member, put(member, "last"))
        expected = pairs(member)
        member.kill()
        self.tool("backup", "prune", self.target, "--yes")
        self.assertIn("intact", self.tool("backup", "verify", self.target))
        self.assertEqual(pairs(self.restored()), expected)
        self.assertEqual(self.slow_listings, [])

    def test_a_restore_waits_where_no_start_is_recorded(self):
        member = self.member()
        wait_for_backup(member, put(member, "k"))
        expected = pairs(member)
        member.kill()
        del self.server.objects[next(key for key in self.server.objects if key.endswith("/check"))]
        self.add_markers("/log/")
        self.assertRegex(self.restore(member), r"listing the backup +\d+ s")
        self.assertEqual(len(self.slow_listings), 1)
        self.server.fault = lambda request, body: None
        member.start()
        self.assertEqual(pairs(member), expected)


class Signatures(backup_support.Case):
    def test_botocore_computes_the_same(self):
        server = S3Server()
        self.addCleanup(server.stop)
        signer = botocore.auth.S3SigV4Auth(botocore.credentials.Credentials("test-key", "test-secret"), "s3", "us-east-1")

        def check(sent, body):
            headers = {name.lower(): value for name, value in sent.headers.items()
                       if name.lower() not in ("authorization", "content-length", "host")}
            request = botocore.awsrequest.AWSRequest(sent.command, server.environment["AWS_ENDPOINT_URL_S3"] + sent.path, headers)
            request.context["timestamp"] = headers["x-amz-date"]
            signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
            same = sent.headers["authorization"].endswith(signature) and headers["x-amz-content-sha256"] == hashlib.sha256(body).hexdigest()
            return None if same else error(403, "SignatureDoesNotMatch")

        server.fault = check
        self.target = "s3://backups/\u00e9 +%2F~*=&?#"
        self.environment = {**server.environment, "AWS_SESSION_TOKEN": "a/b+c=", "AWS_REGION": "us-east-1"}
        member = self.member("--backup-s3-kms-key-id=alias/k")
        wait_for_backup(member, put(member, "k"))
        self.assertEqual(pairs(self.restored()), pairs(member))
        self.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
        self.assertIn("SignatureDoesNotMatch", self.tool("backup", "list", self.target, code=1))


if __name__ == "__main__":
    support.main()
