// The part of a member's start that listens for peers, before the data directory is opened.
#pragma once

#include <functional>
#include <optional>

#include "member/autopilot/joiner.h"

namespace gatehouse::autopilot {

// Runs the loop until it is stopped, and may call `cancel` on it. `reason` is Joiner::reason().
using RunJoiner = std::function<void(loop::EventLoop& loop, const std::function<void()>& cancel,
                                     const std::string& reason)>;

// Runs a Joiner if one is needed, and returns the members to make a first start with. Returns
// nothing if the member should start as usual. Blocks for as long as the Joiner waits.
// Returns kCanceled if `run` called `cancel`.
Result<std::optional<member::InitialMembers>> prepare_start(
    const Disk& disk, const member::Options& options, tls::ReloadingContext* listening,
    const tls::ReloadingContext* dialing, const Setback& setback, const log::Logger& logger,
    const RunJoiner& run);

}  // namespace gatehouse::autopilot
