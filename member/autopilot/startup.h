// The autopilot's part of a member's start, before the data directory is opened.
#pragma once

#include <optional>

#include "member/autopilot/joiner.h"

namespace gatehouse::autopilot {

// Runs a Joiner if one is needed, and returns the members to make a first start with. Returns
// nothing if the member should start as usual. Blocks for as long as the cluster has no majority.
// On SIGTERM or SIGINT it sets `signal` and returns kCanceled.
Result<std::optional<member::InitialMembers>> prepare_start(env::FileSystem& files,
                                                            const member::Options& options,
                                                            tls::ReloadingContext* listening,
                                                            const tls::ReloadingContext* dialing,
                                                            const Setback& setback,
                                                            const log::Logger& logger, int& signal);

}  // namespace gatehouse::autopilot
