"""DNS messages as bytes, for tests that ask by hand."""

import socket
import struct

A = 1


def question(name, kind=A, identity=1):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack("!6H", identity, 0x0100, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, kind, 1)


def with_edns(message, udp_bytes):
    return message[:11] + b"\1" + message[12:] + struct.pack("!BHHIH", 0, 41, udp_bytes, 0, 0)


def ask(port, message, timeout_s=10.0, address="127.0.0.1"):
    """The answer to these bytes by UDP."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(timeout_s)
        client.connect((address, port))
        client.send(message)
        return client.recv(65535)
