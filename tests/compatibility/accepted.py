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
    Accepted("references/test_scraped_metrics_have_the_documented_types_and_labels",
             r"\[proxy: gatehouse_proxy_mirrors_watched\].*None != \('gauge', set\(\)\)",
             "The previous manual does not list the new gauge gatehouse_proxy_mirrors_watched."),
    Accepted("openapi/test_only_small_values_are_numbers", r"first set but not the second:\n'min-healthy'\s*$",
             "A drain has the new parameter min-healthy."),
    Accepted("in_place/test_check_config", r"missing port; use host:port", "The error is followed by advice."),
    Accepted("stolen_host/test_stolen_host_under_load", r"waited 60 s for healthy-cluster",
             "doctor, whose exit code is unchanged, has a new note for the service that this test leaves without a healthy instance."),
    Accepted("host_trouble/test_in_dns_and_templates", r'"the expiry"\).*0 != 1',
             "The test's server never accepts its connections, like a hung process. Such an instance wrongly stayed in DNS."),
]
