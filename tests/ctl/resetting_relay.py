"""An HTTP/2 relay that resets quiet streams with INTERNAL_ERROR, as nginx does after grpc_read_timeout."""

import contextlib
import select
import socket
import socketserver
import struct
import threading
import time

PREFACE_BYTES, FRAME_HEADER_BYTES = 24, 9
DATA, HEADERS, RST_STREAM = 0, 1, 3
END_STREAM = 1
INTERNAL_ERROR = 2
QUIET_S = 0.3


def read_exactly(sock, count):
    data = sock.recv(count, socket.MSG_WAITALL) if count else b""
    if len(data) < count:
        raise ConnectionError
    return data


class ResettingRelay(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, upstream):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.upstream = ("127.0.0.1", int(upstream.rpartition(":")[2]))
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        self.resets = {}  # by client address
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self):
        self.shutdown()
        super().server_close()

    def finish_request(self, client, address):
        answered: dict[int, float] = {}  # when each open stream last had a response message
        with contextlib.suppress(ConnectionError), socket.create_connection(self.upstream) as server:
            server.sendall(read_exactly(client, PREFACE_BYTES))
            while True:
                ready = select.select([client, server], [], [], QUIET_S / 3)[0]
                for source in ready:
                    head = read_exactly(source, FRAME_HEADER_BYTES)
                    kind, flags, stream = struct.unpack(">BBI", head[3:])
                    (client if source is server else server).sendall(head + read_exactly(source, int.from_bytes(head[:3], "big")))
                    if kind == RST_STREAM or (kind == HEADERS and flags & END_STREAM):
                        answered.pop(stream, None)
                    elif kind == DATA and source is server:
                        answered[stream] = time.monotonic()
                for stream, last in list(answered.items()):
                    if not ready and time.monotonic() - last > QUIET_S:
                        del answered[stream]
                        for side in client, server:
                            side.sendall(struct.pack(">xHBBII", 4, RST_STREAM, 0, stream, INTERNAL_ERROR))
                        self.resets[address] = self.resets.get(address, 0) + 1
