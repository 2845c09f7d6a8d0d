"""Accepted differences from the previous release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from differences import Accepted

FLAGS: list[Accepted] = []
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = [
    Accepted("client_memory/test_previous_values_are_bounded", r"one\(canceled, 4\).*Tuples differ",
             "A large revision canceled its watchers as compacted. They now receive the events, as from etcd. See e2e/large_delete."),
    Accepted("references/test_pages_are_current", r"time after which a silent peer connection|## changes",
             "The old manual has the old help texts and commands. compatibility/flags compares names and defaults."),
    Accepted("references/test_scraped_metrics_have_the_documented_types_and_labels", r"None != \('gauge', (set\(\)|\{'cause'\})\)",
             "The old manual lacks the new metrics. compatibility/metrics compares the old ones."),
]
