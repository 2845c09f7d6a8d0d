"""The drivers and scenarios of the client libraries. A test that imports them is skipped without grpcio."""

import importlib.util
import sys

from tests.lib import cluster

if not importlib.util.find_spec("grpc"):
    print("skipped: python3-grpcio is not installed")
    sys.exit(cluster.SKIPPED)
