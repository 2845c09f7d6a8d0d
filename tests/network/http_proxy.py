"""An HTTP proxy that grants CONNECT requests with the right password, for hosts of a Lan."""

import base64
import contextlib
import http.server
import re
import socket
import threading

from tests.network.hosts import DOMAIN, NAMESERVER

USER = "ops:p@ss"
REQUESTED: list[str] = []


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # the client has given up
            super().handle()

    def do_CONNECT(self) -> None:
        host, port = self.path.rsplit(":", 1)
        REQUESTED.append(self.path)
        if self.headers.get("Proxy-Authorization") != "Basic " + base64.b64encode(USER.encode()).decode():
            return self.send_error(407)
        try:
            server = socket.create_connection((re.sub(rf"m(\d+)\.{DOMAIN}", r"10.80.0.\1", host), int(port)))
        except OSError:
            return self.send_error(502)
        with server:
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            threading.Thread(target=copy, args=(server, self.connection), daemon=True).start()
            return copy(self.connection, server)

    def log_message(self, format: str, *args: object) -> None:
        pass


def copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def serve(stack: contextlib.ExitStack) -> str:
    """Starts the proxy on the test's own address, until `stack` is closed. Returns its host and port."""
    server = stack.enter_context(http.server.ThreadingHTTPServer((NAMESERVER, 0), Handler))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stack.callback(server.shutdown)
    return f"{NAMESERVER}:{server.server_port}"
