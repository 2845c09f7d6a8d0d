// Lists the changes in the log of a continuous backup.
#pragma once

#include <string>

#include "common/base/result.h"
#include "ctl/transfer/key_change.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class Invocation;

// Replays one generation of the backup in --from between the checked --since-* and --to-* flags.
// Returns the revisions that were read; success means that no change in them is missing.
Result<RevisionSpan> read_backup_changes(const Invocation& in,
                                         const etcdserverpb::RangeRequest& range,
                                         const TakeChange& take, std::string& generation_name);

std::string format_backup_time(uint64_t time_ms);

}  // namespace gatehouse::ctl
