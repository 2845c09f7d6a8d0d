"""Accepted differences from the previous release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from tests.compatibility.differences import Accepted

FLAGS: list[Accepted] = []
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = [
    Accepted("bad_input/test_http2_headers", r"431", "The test expects 30 kB of headers to be refused. The limit is now 64 KiB."),
    Accepted("openapi/test_the_document_is_valid_and_has_every_rpc", r"/local/services", "The document now describes registration too."),
    Accepted("references/test_pages_are_current", r"`--threads number`|the largest bursts",
             "The old manual has the old help texts. compatibility/flags compares names and defaults."),
    Accepted("references/test_scraped_metrics_have_the_documented_types_and_labels", r"None != \('counter', \{'reason'\}\)",
             "The old manual lacks the new metrics. compatibility/metrics compares the old ones."),
    Accepted("serializable_ordering/test_reads_never_go_back", r"the test shows nothing|not greater than 0|RpcError not raised",
             "The test needs repeated reads to reach a lagging member. An automatic mirror now serves them once it has loaded.",
             depends_on_timing=True),
    Accepted("upgrade/test_open_connections_are_served", r"'server stopped' not found in '\{\"result\": \{\"header\"",
             "A progress notification now precedes the end of a watch. Without it, an idle watcher resumed at a compacted revision."),
]
