"""A client for the REST API and the other HTTP routes.

A server is HOST:PORT, a port on loopback, or an object with an `endpoint`. Nothing is retried: a request without a complete
response raises one of NO_RESPONSE.
"""

import base64
import contextlib
import http.client
import json
from typing import Any

TIMEOUT_S = 20.0
NO_RESPONSE = (OSError, http.client.HTTPException)
JSON_TYPE = {"content-type": "application/json"}


def b64(text: str | bytes) -> str:
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


def endpoint_of(server: Any) -> str:
    if isinstance(server, int):
        return f"127.0.0.1:{server}"
    return server if isinstance(server, str) else server.endpoint


class Rest:
    """Requests on one connection. `tls` is the client's certificates.Certificates."""

    def __init__(self, server, token=None, *, tls=None, timeout_s=30.0):
        if tls:
            self.connection = http.client.HTTPSConnection(endpoint_of(server), timeout=timeout_s, context=tls.client_context())
        else:
            self.connection = http.client.HTTPConnection(endpoint_of(server), timeout=timeout_s)
        self.headers = {"Authorization": token} if token else {}

    def request(self, method, path, body=None, headers=None):
        """Returns the response, whatever its status, with its body in `data`. A dict is sent as JSON."""
        self.connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, self.headers | (headers or {}))
        response = self.connection.getresponse()
        response.data = response.read()
        return response

    def __call__(self, path, body):
        """Posts `body` and returns the decoded response. Fails unless the status is 200."""
        response = self.request("POST", path, body)
        assert response.status == 200, (path, response.status, response.data)
        return json.loads(response.data)

    def close(self):
        self.connection.close()


def request(server, method, path, body=None, headers=None, *, tls=None, timeout_s=TIMEOUT_S):
    """Rest.request() on a new connection."""
    with contextlib.closing(Rest(server, tls=tls, timeout_s=timeout_s)) as rest:
        return rest.request(method, path, body, headers)


def post(server, path, body, *, tls=None, timeout_s=TIMEOUT_S):
    """Posts `body` on a new connection and returns the decoded response. Fails unless the status is 200."""
    with contextlib.closing(Rest(server, tls=tls, timeout_s=timeout_s)) as rest:
        return rest(path, body)


def try_post(server, path, body=None, timeout_s=TIMEOUT_S):
    """Posts `body` on a new connection and returns the status and the decoded response."""
    response = request(server, "POST", path, body or {}, JSON_TYPE, timeout_s=timeout_s)
    return response.status, json.loads(response.data)
