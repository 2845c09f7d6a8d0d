"""Shared by the tests of access control: a cluster with users, and HTTP requests with any kind of credentials."""

import json

import grpc

from tests.e2e import support
from tests.lib import cluster, etcd_grpc, etcd_rest
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

PASSWORD = "secret"
RpcError, Code = grpc.RpcError, grpc.StatusCode


def basic(user, password=PASSWORD):
    return {"Authorization": "Basic " + b64(f"{user}:{password}")}


def fetch(endpoint, path, headers=None, body=None, method=None, certificate=None):
    """(status, text) of one request; over TLS if there is a certificate."""
    response = etcd_rest.request(endpoint, method or ("GET" if body is None else "POST"), path,
                                 None if body is None else json.dumps(body), headers, tls=certificate)
    return response.status, response.data.decode()


class Users:
    """Administers a cluster over REST. Users: root; app and former, who may use all keys below "/"; guest, who has no role."""

    def __init__(self, etcd):
        self.etcd, self.member, self.enabled = etcd, etcd.members[0], False
        for role in ("root", "app"):
            self.as_root("auth/role/add", name=role)
        self.as_root("auth/role/grant", name="app", perm={"permType": "READWRITE", "key": b64("/"), "range_end": b64("0")})
        for user, role in (("root", "root"), ("app", "app"), ("former", "app"), ("guest", None)):
            self.as_root("auth/user/add", name=user, password=PASSWORD, options={"no_password": False})
            if role:
                self.as_root("auth/user/grant", user=user, role=role)

    def post(self, path, headers, body):
        status, text = fetch(self.member.endpoint, f"/v3/{path}", headers, body, certificate=self.etcd.tls)
        assert status == 200, (path, text)
        return json.loads(text)

    def login(self, user):
        """A new token, as a header or as gRPC metadata. Empty while authentication is off."""
        if not self.enabled:
            return {}
        return {"authorization": self.post("auth/authenticate", {}, {"name": user, "password": PASSWORD})["token"]}

    def as_root(self, path, **body):
        return self.post(path, self.login("root"), body)

    def switch(self, enabled):
        self.as_root("auth/enable" if enabled else "auth/disable")
        self.enabled = enabled

    def put(self, key, value, lease=0):
        return int(self.as_root("kv/put", key=b64(key), value=b64(value), lease=lease)["header"]["revision"])

    def restart(self):
        """A clean restart of the first member, which makes it forget all simple tokens."""
        self.member.stop()
        self.member.start()


class AuthCase(support.Case):
    def users(self, *flags, size=1, kind=cluster.OURS, tls=None, enabled=True):
        try:
            etcd = cluster.EtcdCluster(size, self.scratch(), ["--bcrypt-cost=4", "--unsafe-no-fsync", *flags], tls, kind)
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        for member in etcd.start().members:
            self.keep(member)
        users = Users(etcd)
        if enabled:
            users.switch(True)
        return users

    def client(self, endpoint, token=None):
        client = etcd_grpc.Client(endpoint, (token or {}).items())
        self.addCleanup(client.close)
        return client

    def wait_for_mirror(self, proxy, text):
        wait_for(lambda: text in fetch(proxy.endpoint, "/debug/mirrors")[1], f"a mirror with {text}")
