"""Automatic mirrors on demand, for tests of a proxy with default flags."""

from tests.lib.cluster import wait_for

# With a staleness bound, every response from a mirror names its source.
BOUND = [("x-gatehouse-max-staleness", "1m")]


def attract(client, key, end=None):
    """Reads a key or a range with an etcd_grpc.Client until a mirror answers."""
    wait_for(lambda: client.range(key, end, serializable=True, metadata=BOUND).metadata.get("x-gatehouse-source") == "mirror",
             f"a mirror of {key}")
