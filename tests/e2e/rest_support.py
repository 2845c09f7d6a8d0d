"""Shared by the tests of the REST API for web tools."""

import json

from tests.e2e.auth_support import AuthCase
from tests.lib.etcd_rest import request


class RestCase(AuthCase):
    def servers(self, admin, *flags):
        """The member, a plain proxy and a proxy with a mirror. The flags are for the proxies."""
        mirrored = self.proxy(admin.etcd.endpoints, "--mirror=*", *flags, *(["--user=root:secret"] if admin.enabled else []))
        self.wait_for_mirror(mirrored, '"guarded"' if admin.enabled else '"serving"')
        return [admin.member, self.proxy(admin.etcd.endpoints, *flags), mirrored]

    def expect(self, status, server, method, path, body=None, headers=None):
        response = request(server, method, path, body, headers)
        self.assertEqual(response.status, status, (server.argv[-1], method, path, headers, response.data[:300]))
        return response

    def post(self, server, path, body=None, headers=None):
        return json.loads(self.expect(200, server, "POST", path, body, headers).data)
