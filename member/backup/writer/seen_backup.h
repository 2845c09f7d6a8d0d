// Keeps a member from backing up to the wrong disk. Without its share, a mount point is an ordinary
// directory, and a backup there would look healthy and be lost with the host.
//
// The member therefore records how far its backup reaches, in its data directory (../format.md).
// The target must have a generation of the same cluster that reaches at least as far. It need not be
// the same one, because other members replace and prune generations while this one is down.
#pragma once

#include <memory>
#include <string>

#include "member/backup/target.h"

namespace gatehouse::backup {

// Wraps `target`, the directory at `location`. Target::remember() writes the file `record`. While
// the directory lacks what that file names, put(), list(), and get() of a missing object fail with
// kUnavailable. Deleting the file lifts that immediately. A record of another location is ignored.
std::unique_ptr<Target> require_seen_backup(std::unique_ptr<Target> target,
                                            const std::string& location, std::string record);

}  // namespace gatehouse::backup
