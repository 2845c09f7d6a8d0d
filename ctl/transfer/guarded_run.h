// Runs the planner so that a repeated command keeps the base revision of its first run, and with it
// the writes of other clients.
#pragma once

#include <memory>

#include "ctl/transfer/planner.h"

namespace gatehouse::ctl {

inline constexpr Flag kYesFlag{"yes", FlagKind::kBool, "", "apply the changes"};
inline constexpr Flag kIfUnchangedSinceFlag{
    "if-unchanged-since", FlagKind::kInt, "",
    "skip keys that changed after this revision (default: the current one)"};
inline constexpr Flag kDetachExpiredLeasesFlag{
    "detach-expired-leases", FlagKind::kBool, "",
    "restore keys whose lease no longer exists as permanent keys"};
inline constexpr Flag kKeepLeasedFlag{"keep-leased", FlagKind::kBool, "",
                                      "skip keys on live leases, such as locks and registrations"};

inline constexpr char kCompactedBaseAdvice[] = "pass a later revision as --if-unchanged-since";

// Checks the flags above and connects. Only the cluster limits the size of a request.
Exit connect_for_planner(Invocation& in, std::unique_ptr<Client>& client);

// The value of --if-unchanged-since, the base of an earlier run, or `current`. The user must be
// allowed to read `range`.
Result<int64_t> choose_base(Invocation& in, Client& client, const etcdserverpb::RangeRequest& range,
                            const SavedBase& state, int64_t current);

// Keeps `base` in `state` for as long as a repeated command needs it. A past base hides later
// changes from `pairs`, so the result is checked with `audit`, if that is set.
Exit run_guarded(Invocation& in, Client& client, const SavedBase& state, int64_t base,
                 const ListPairs& pairs, const ListPairs& audit);

}  // namespace gatehouse::ctl
