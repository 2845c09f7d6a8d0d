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
    *(Accepted(f"mirrors_by_use/{case}", r"waited \d+ s for the (mirror|first)|KeyError: '/hot/'",
               "The test expects a mirror of the directory of the keys that it reads. Those keys are now mirrored singly.")
      for case in ("test_a_hot_range_is_held_stays_right_and_goes_when_idle", "test_the_least_used_one_has_to_make_room")),
    Accepted("references/test_pages_are_current", r"aws:kms:dsse|--keep-if-lost", "The old manual lacks the new flags."),
    Accepted("references/test_each_command_names_all_of_its_flags", r"--keep-if-lost", "The old manual lacks the new flag."),
    Accepted("references/test_scraped_metrics_have_the_documented_types_and_labels", r"None != \('gauge'",
             "The old manual lacks gatehouse_proxy_kept_instances."),
    Accepted("debug_pages/test_the_pages_are_listed", r"/debug/kept", "The index has one more page."),
    Accepted("auth_init/test_members_that_ignore_the_certificate_stay_open", r"\[\] != \['proxy', 'root'\]",
             "When auth init backs out, it no longer leaves its users behind, among them a root without a password."),
    Accepted("strangers/test_logins_that_wait", r"a login to be refused",
             "The test expects some of 300 logins to be refused. They now all wait, as in etcd."),
]
