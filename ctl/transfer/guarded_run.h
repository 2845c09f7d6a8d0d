// Runs the planner from the base revision in --if-unchanged-since. A command that is repeated with
// the same base keeps what other clients have written since, however much later it runs.
#pragma once

#include <memory>

#include "ctl/transfer/planner.h"

namespace gatehouse::ctl {

inline constexpr Flag kYesFlag{"yes", FlagKind::kBool, "", "apply the changes"};
inline constexpr Flag kIfUnchangedSinceFlag{
    "if-unchanged-since", FlagKind::kInt, "",
    "skip keys that changed after this revision, which the preview prints"};
inline constexpr Flag kDetachExpiredLeasesFlag{
    "detach-expired-leases", FlagKind::kBool, "",
    "restore keys whose lease no longer exists as permanent keys"};
inline constexpr Flag kKeepLeasedFlag{
    "keep-leased", FlagKind::kBool, "",
    "skip keys on live leases, such as locks; =false changes them"};

inline constexpr char kCompactedBaseAdvice[] = "pass a later revision as --if-unchanged-since";

// Checks the flags above and connects. Only the cluster limits the size of a request.
Exit connect_for_planner(Invocation& in, std::unique_ptr<Client>& client);

// For a command that deletes keys which its user has not named: fails if it has --yes, but no base
// revision. `what` names the command in the message.
Exit require_base_to_apply(const Invocation& in, const std::string& what);

// The value of --if-unchanged-since, or else `current`.
int64_t base_revision(const Invocation& in, int64_t current);

// A past base hides later changes from `pairs`, so the result is checked with `audit`, if it is set.
Exit run_guarded(Invocation& in, Client& client, int64_t base, const ListPairs& pairs,
                 const ListPairs& audit);

}  // namespace gatehouse::ctl
