"""Accepted differences from the previous release. Empty these lists when `previous_release` names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from differences import Accepted

FLAGS: list[Accepted] = []
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = [
    Accepted("large_responses/test_a_member_that_dies_halfway_leaves_a_complete_message_and_a_broken_rest_transfer",
             r"call\.finish\(\)\.kvs.*'NoneType' object has no attribute 'kvs'",
             "The proxy padded a broken response so that it parsed, and jetcd took it for the whole list. The call now resumes "
             "on another member or fails. See e2e/broken_responses."),
    Accepted("large_responses/test_whole_responses_wait_for_the_budget", r"TimeoutError: waited \d+ s for a full queue",
             "A paused reader of a large transaction made other transactions wait or fail. Their results are now streamed, so "
             "they no longer queue for the memory budget. Large sorts still do; see e2e/large_responses."),
    Accepted("watch_get/test_events_as_they_come", r"\('message', \d+, True\) != \('message', None, True\)",
             "The first server-sent event now has an ID. Without one, an EventSource that reconnected before its first change "
             "lost events."),
    Accepted("upgrade/test_a_new_proxy_starts_while_the_old_one_drains", r"TimeoutExpired not raised by wait",
             "A waiting Lock kept a stopping proxy for ten seconds. It is now told to retry at once."),
    Accepted("references/test_pages_are_current", r"after 256 MiB of entries|### autopilot|### backup prune",
             "The old manual has the old help texts and commands. compatibility/flags compares names and defaults."),
    Accepted("references/test_scraped_metrics_have_the_documented_types_and_labels",
             r"None != \('(gauge|counter)', (set\(\)|\{'(version', 'commit|commit', 'version)'\})\)",
             "The old manual lacks the new metrics. compatibility/metrics compares the old ones."),
    Accepted("impaired_members/test_a_corrupt_member_gets_no_reads_and_feeds_no_mirror", r"does not match its checksum",
             "A member started on a database with a changed byte, and served it. It now refuses to start."),
    Accepted("strangers/test_each_limit_has_a_name_a_line_and_a_count", r"first set but not the second:\s+'client_memory'\s*$",
             "The old manual lacks the new limit."),
]
