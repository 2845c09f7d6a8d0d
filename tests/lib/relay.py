"""A way to one server on loopback that a test can close: for what happens between a question and its answer."""

import contextlib
import socket
import threading
import time


class Relay:
    """Passes connections on to `endpoint`. A context manager; close() otherwise."""

    def __init__(self, endpoint):
        self._server = endpoint.rsplit(":", 1)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self._answers_pass = threading.Event()
        self._answers_pass.set()
        self._lock = threading.Lock()
        self._sockets = []  # under the lock
        self._open = True   # under the lock
        self.held = b""     # what the server has answered since hold()
        self._allowance = None  # under the lock: bytes that may still pass before hold()
        self.bytes_per_s = None  # limits the answers on each connection
        self.request_delay_s = 0
        self.grpc_only = False  # ends a connection at an HTTP/1 GET
        threading.Thread(target=self._accept, daemon=True).start()

    def hold(self):
        """The server gets everything, and what it answers waits."""
        self.held = b""
        self._answers_pass.clear()

    def hold_after(self, size):
        """Passes at most `size` more bytes of answers, then holds. `held` is empty until that happens."""
        with self._lock:
            self.held = b""
            self._allowance = size

    def release(self):
        with self._lock:
            self._allowance = None
            self._answers_pass.set()

    def cut(self):
        """Ends all connections, and those that come, until mend()."""
        with self._lock:
            self._open = False
            for sock in self._sockets:
                with contextlib.suppress(OSError):
                    sock.shutdown(socket.SHUT_RDWR)
            self._sockets.clear()

    def mend(self):
        with self._lock:
            self._open = True

    def close(self):
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)  # wakes the thread in accept()
        self._listener.close()
        self.release()
        self.cut()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.close()

    def _accept(self):
        with contextlib.suppress(OSError):  # close() ends it
            while True:
                client, _ = self._listener.accept()
                with self._lock:
                    if not self._open:
                        client.close()
                        continue
                    try:
                        server = socket.create_connection(self._server)
                    except OSError:
                        client.close()
                        continue
                    self._sockets += [client, server]
                threading.Thread(target=self._pass, args=(client, server, False), daemon=True).start()
                threading.Thread(target=self._pass, args=(server, client, True), daemon=True).start()

    def _count(self, size):
        with self._lock:
            if self._allowance is not None:
                self._allowance -= size
                if self._allowance < 0:
                    self._answers_pass.clear()

    def _pass(self, source, sink, answers):
        with contextlib.suppress(OSError):
            while data := source.recv(4096 if self.bytes_per_s else 65536):
                if answers:
                    self._count(len(data))
                    if rate := self.bytes_per_s:
                        time.sleep(len(data) / rate)
                elif self.grpc_only and data.startswith(b"GET /"):
                    break
                elif self.request_delay_s:
                    time.sleep(self.request_delay_s)
                if answers and not self._answers_pass.is_set():
                    self.held += data
                    self._answers_pass.wait()
                sink.sendall(data)
        with contextlib.suppress(OSError):  # also after a reset, or the other side would wait forever
            sink.shutdown(socket.SHUT_WR)
