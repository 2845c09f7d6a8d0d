"""Accepted differences from the previous release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from tests.compatibility.differences import Accepted

FLAGS: list[Accepted] = [
    Accepted("Proxy --max-send-bytes", r"10MiB", "The proxy refused requests that its members would have accepted."),
]
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = []
