"""Accepted differences from the previous release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from tests.compatibility.differences import Accepted

REQUEST_LIMIT = "The proxy refused requests that its members may accept. Up to 10 MiB, a request now gets the member's answer."

FLAGS: list[Accepted] = [
    Accepted("Proxy --max-send-bytes", r"10MiB", REQUEST_LIMIT),
]
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = [
    Accepted("bad_input/test_rest_body", r"not found in 'grpc: received message larger than max", REQUEST_LIMIT),
    Accepted("bad_input/test_rest_body_that_members_refuse", r"etcdserver: request is too large", REQUEST_LIMIT),
    Accepted("strangers/test_each_limit_has_a_name_a_line_and_a_count", r"4 << 20.*400 != 429", REQUEST_LIMIT),
    Accepted("references/test_pages_are_current", r"in daemon_flags.*not enough values to unpack",
             "The help now begins with examples, which the previous generator of the manual cannot parse."),
]
