"""Times requests from the host on which it runs, and prints the milliseconds as JSON.    latency.py ENDPOINT CASE..."""

import json
import statistics
import sys
import time
from collections.abc import Callable

from tests.lib import etcd_grpc

LARGE = b"x" * 1_000_000
TIMEOUT_S = 60


def time_ms(request: Callable[[], object]) -> float:
    began = time.monotonic()
    request()
    return (time.monotonic() - began) * 1000


def median_ms(request: Callable[[], object], count: int = 9) -> float:
    """The first requests only open the windows of TCP and HTTP/2."""
    return statistics.median([time_ms(request) for _ in range(4 + count)][4:])


def fastest_ms(request: Callable[[], object]) -> float:
    """A window that is too small adds round trips to every request. A busy machine delays only some."""
    return min(time_ms(request) for _ in range(12))


def get_behind_uploads(client: etcd_grpc.Client, endpoint: str, count: int) -> float:
    """The slowest of the gets that another connection makes while `count` large puts are in flight."""
    reader = etcd_grpc.Client(endpoint)
    reader.range("small")
    put = client.channel.unary_unary(etcd_grpc.PUT)
    uploads = [put.future(etcd_grpc.message(f1="large", f2=LARGE), TIMEOUT_S) for _ in range(count)]
    slowest = 0.0
    while not all(upload.done() for upload in uploads):
        slowest = max(slowest, time_ms(lambda: reader.range("small", timeout_s=TIMEOUT_S)))
    for upload in uploads:
        upload.result()
    return slowest


def main() -> None:
    endpoint, *names = sys.argv[1:]
    client = etcd_grpc.Client(endpoint)
    cases: dict[str, Callable[[], float]] = {
        "put": lambda: median_ms(lambda: client.put("small", "v")),
        "get": lambda: median_ms(lambda: client.range("small")),
        "serializable get": lambda: median_ms(lambda: client.range("small", serializable=True)),
        "large put": lambda: median_ms(lambda: client.put("large", LARGE, timeout_s=TIMEOUT_S), 5),
        "fastest large put": lambda: fastest_ms(lambda: client.put("large", LARGE, timeout_s=TIMEOUT_S)),
        "fastest large get": lambda: fastest_ms(lambda: client.range("large", timeout_s=TIMEOUT_S)),
        "get behind 30 uploads": lambda: get_behind_uploads(client, endpoint, 30),
        "get behind 8 uploads": lambda: get_behind_uploads(client, endpoint, 8),
        "get behind 1 upload": lambda: get_behind_uploads(client, endpoint, 1),
    }
    print(json.dumps({name: cases[name]() for name in names}))


if __name__ == "__main__":
    main()
