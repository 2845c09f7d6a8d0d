"""Accepted differences from the previous release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if it corrects a wrong result or if no user can depend on it.
"""

from tests.compatibility.differences import Accepted

FLAGS: list[Accepted] = []
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = []
END_TO_END: list[Accepted] = [
    *(Accepted(f"auth_changes/{case}", r"expired or revoked",
               "The test keeps the members away until its calls have failed. They now wait for 15 s, which outlasts its lease.")
      for case in ("test_permission_revoked_while_the_proxy_is_cut_off", "test_proxy_restarted_without_members_after_auth_enable")),
    *(Accepted(f"mirrors_by_use/{case}", r"waited \d+ s for the (mirror|first)",
               "The test expects a mirror of the directory of the keys that it reads. Those keys are now mirrored singly.")
      for case in ("test_a_hot_range_is_held_stays_right_and_goes_when_idle", "test_the_least_used_one_has_to_make_room")),
    Accepted("references/test_pages_are_current", r"--outage-wait|mirrors_dropped_total", "The old manual lacks the new flag and reason."),
    Accepted("strangers/test_logins_that_wait", r"a login to be refused",
             "The test expects some of 300 logins to be refused. They now all wait, as in etcd."),
]
