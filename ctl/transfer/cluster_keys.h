// Reads a running cluster's keys at a fixed revision.
#pragma once

#include <string>

#include "ctl/offline/backup_lineage.h"

namespace gatehouse::ctl {

inline constexpr char kUseBackupAdvice[] = "read it from a backup with --from";

etcdserverpb::RangeRequest range_of_key(const std::string& key, bool prefix);

// Revision 0 is the current one.
Result<etcdserverpb::RangeResponse> count_keys_at(Client& client, etcdserverpb::RangeRequest range,
                                                  int64_t revision);

// Whether reading `key` shows that the revision is compacted. False after any other error.
bool is_compacted(Client& client, const std::string& key, int64_t revision);

// Includes the history of a Gatehouse member. Empty if the server withholds its status.
Result<etcdserverpb::StatusResponse> read_server_status(Client& client);

// Fails unless the user may read `range`.
Result<RunningCluster> describe_running_cluster(Client& client,
                                                const etcdserverpb::RangeRequest& range);

// Adds the revision to the error of a read, and the advice if the revision is compacted.
Status explain_read(const Status& status, int64_t revision, const char* if_compacted);

KeyCursor::ReadPage read_from_cluster(Client& client, const char* if_compacted);

}  // namespace gatehouse::ctl
