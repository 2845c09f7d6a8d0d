// Reads keys from a continuous backup or a snapshot file.
#pragma once

#include <string>

#include "ctl/cli/exit.h"
#include "ctl/offline/backup_lineage.h"

namespace gatehouse::backup {
struct Goal;
}

namespace gatehouse::ctl {

class FlagValues;
class Invocation;

// Checks the optional flags --<name>-revision and --<name>-time.
Exit check_point_flags(const FlagValues& flags, const std::string& name);
// The checked --to-revision or --to-time, or else the latest point.
backup::Goal goal_of_flags(const FlagValues& flags);

Status parse_stored_pair(const Result<std::string_view>& record, mvccpb::KeyValue& pair);

// Replays the backup in --from up to --to-revision or a checked --to-time, in a temporary database
// that lives as long as the result. Without --allow-foreign-backup, that point must be a past state
// of the cluster. Also uses --s3-endpoint, --generation and --work-dir. A `revision` other than 0
// overrides the flags.
Result<PastKeys> open_backup_keys(const Invocation& in, Client& client,
                                  const RunningCluster& cluster,
                                  const etcdserverpb::RangeRequest& range, int64_t revision = 0);

// The same without a cluster. --from may also be a snapshot file, which uses --skip-hash-check.
Result<PastKeys> open_stored_keys(const Invocation& in);

}  // namespace gatehouse::ctl
