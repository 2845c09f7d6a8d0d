// Decides whether a point of a backup is a past state of a running cluster (docs/backup.md).
#pragma once

#include <cstdint>

#include "ctl/client/key_cursor.h"
#include "ctl/client/rpc.h"
#include "etcd/history.h"

namespace gatehouse::ctl {

struct RunningCluster {
  uint64_t id = 0;
  int64_t revision = 0;
  etcd::History history;
};

struct BackupPoint {
  uint64_t cluster_id = 0;
  uint64_t history_id = 0;  // 0: unknown
  int64_t revision = 0;     // 0: not known yet
  uint64_t time_ms = 0;     // 0: chosen by revision
};

struct PastKeys {
  int64_t revision = 0;
  KeyCursor::ReadPage read;
};

// In order of preference. The last two arise only if a history is unknown, and prove nothing:
// cluster IDs are hashes of the configuration, and a restore changes them.
enum class Lineage : uint8_t { kSameHistory, kAncestor, kSameClusterId, kOtherClusterId };

// Judges by identities alone. Errors are those of foreign_backup().
Result<Lineage> find_lineage(const RunningCluster& cluster, const BackupPoint& point);

struct Agreement {
  bool exact = false;           // the cluster still has the backup's revision
  int64_t shared_revision = 0;  // of the latest write that is identical in both; 0 if none
};

// Compares the backup with what the cluster still knows of its revision, for all keys in `range`
// and a sample of the others. Returns foreign_backup() if one contradicts the backup.
Result<Agreement> compare_past_keys(Client& client, const etcdserverpb::RangeRequest& range,
                                    const PastKeys& backup);

// A refusal that names the flag to override it.
Status foreign_backup(const std::string& reason);

}  // namespace gatehouse::ctl
