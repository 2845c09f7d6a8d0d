// Reads keys from a continuous backup.
#pragma once

#include <string>

#include "ctl/cli/exit.h"
#include "ctl/offline/backup_lineage.h"

namespace gatehouse::ctl {

class Invocation;

// Checks the value of --to-time.
Exit check_backup_time(const std::string& text);

// Replays the backup in --from up to --to-revision or a checked --to-time, in a temporary database
// that lives as long as the result. Without --allow-foreign-backup, that point must be a past state
// of the cluster. Also uses --s3-endpoint, --generation and --work-dir.
Result<PastKeys> open_backup_keys(const Invocation& in, Client& client,
                                  const RunningCluster& cluster,
                                  const etcdserverpb::RangeRequest& range);

}  // namespace gatehouse::ctl
