"""Accepted differences from the latest release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if users gain by it. The last field quotes its entry in CHANGELOG.md.
"""

from tests.compatibility.differences import Accepted

FLAGS: list[Accepted] = []
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
