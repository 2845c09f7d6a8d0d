// The part of a member's start that listens for peers, before the data directory is opened.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "member/autopilot/joiner.h"

namespace gatehouse::autopilot {

// Runs the loop until it is stopped, and may call `cancel` on it. `reason` is Joiner::reason().
using RunJoiner = std::function<void(loop::EventLoop& loop, const std::function<void()>& cancel,
                                     const std::string& reason)>;

// Opens the target of --backup-to.
using OpenBackup = std::function<Result<std::unique_ptr<backup::Target>>()>;

// Runs a Joiner if one is needed, and returns the members to make a first start with. Returns
// nothing if the member should start as usual. Blocks for as long as the Joiner waits.
// Returns kCanceled if `run` called `cancel`.
//
// If the BackupGuard refuses a founding, the autopilot waits, and any other member fails.
Result<std::optional<member::InitialMembers>> prepare_start(
    const Disk& disk, const member::Options& options, tls::ReloadingContext* listening,
    const tls::ReloadingContext* dialing, const Setback& setback, const log::Logger& logger,
    const RunJoiner& run, const OpenBackup& open_backup);

}  // namespace gatehouse::autopilot
