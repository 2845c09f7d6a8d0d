#!/usr/bin/env python3
"""Continuous backup to SeaweedFS over HTTP and TLS. The server checks the signatures and encrypts the objects."""

import hashlib
import json
import os
import re

import backup_support
from backup_support import pairs, put, wait_for_backup

import support
from support import cluster, wait_for

import certificates

KEY, SECRET = "test-key", "test/secret+1"


class SeaweedFS(backup_support.Case):
    def setUp(self):
        super().setUp()
        code, weed, err = support.command(cluster.ROOT / "tests/oracle/seaweedfs", timeout_s=600)
        if code == cluster.SKIPPED:
            raise cluster.NotHere(err)
        self.assertEqual(code, 0, err)
        work = self.scratch()
        tls = certificates.make(self.scratch())
        identity = {"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (work / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = {f"{service}.port{kind}": cluster.free_port()
                 for service in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        ports["s3.port.https"] = cluster.free_port()
        server = self.daemon(
            weed.strip(), "server", f"-dir={work}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
            "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3",
            "-s3.port.iceberg=0", f"-s3.config={work}/s3.json", f"-s3.cert.file={tls.cert}", f"-s3.key.file={tls.key}",
            f"-s3.localSocket={work}/s3.sock", f"-filer.localSocket={work}/filer.sock",
            *(f"-{name}={port}" for name, port in ports.items()), name="seaweedfs",
            environment={"AWS_EC2_METADATA_DISABLED": "true", "WEED_S3_SSE_KEK": "11" * 32})
        self.http = f"http://127.0.0.1:{ports['s3.port']}"
        wait_for(lambda: server.check_alive() and cluster.http_get(ports["s3.port"], "/"), "SeaweedFS")
        wait_for(lambda: self.request("", "-XPUT")[1].endswith("200"), "the bucket")
        self.target = "s3://backups/a b+c"
        self.environment = {"AWS_ENDPOINT_URL_S3": f"https://127.0.0.1:{ports['s3.port.https']}", "AWS_CA_BUNDLE": str(tls.ca),
                            "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": ""}

    def request(self, path, *flags):
        return support.curl("--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY}:{SECRET}", "-H",
                            f"x-amz-content-sha256: {hashlib.sha256().hexdigest()}", *flags, f"{self.http}/backups{path}")

    def test_backup_retention_and_restore(self):
        member = self.member("--backup-s3-sse=AES256", "--backup-snapshot-interval=2s", "--backup-retention=1s")
        revision = max(put(member, f"large/{i}", os.urandom(1 << 20)) for i in range(10))
        wait_for_backup(member, revision)
        wait_for(lambda: self.generations()[0]["snapshots"][0]["revision"] == revision, "older snapshots to expire")
        wait_for_backup(member, put(member, "last"))
        expected = pairs(member)
        member.kill()

        (generation,) = self.generations()
        headers = self.request(f"/a%20b%2Bc/{generation['generation']}/head", "--head")[2]
        self.assertRegex(headers, re.compile("x-amz-server-side-encryption: AES256", re.IGNORECASE))
        self.assertIn("intact", self.tool("backup", "verify", self.target, "--s3-endpoint", self.http))
        self.assertTrue(pairs(self.restored()) == expected)

        self.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
        self.assertIn("SignatureDoesNotMatch", self.tool("backup", "list", self.target, code=1))
        self.environment["AWS_CA_BUNDLE"] = str(certificates.make(self.scratch()).ca)
        self.assertIn("certificate", self.tool("backup", "list", self.target, code=1))


if __name__ == "__main__":
    support.main()
