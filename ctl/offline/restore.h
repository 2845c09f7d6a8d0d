// Creates the data directory for the first start of a member of a new cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "ctl/cli/exit.h"
#include "etcd/history.h"

namespace gatehouse::ctl {

class Invocation;

// How a database is adapted to the new cluster.
struct RestoreChanges {
  uint64_t bump = 0;             // added to the revision; if not 0, earlier revisions are compacted
  int64_t revision = 0;          // to add it to; 0: that of the last row
  uint64_t cluster_id_mask = 0;  // XORed into the cluster id
  bool clear_alarms = false;
  bool shrink = false;   // remove the compacted revisions, and defragment
  etcd::History parent;  // of the restored data
};

// Writes the database to `path`. It need not sync the file.
using WriteDatabase = std::function<Exit(const std::string& path, RestoreChanges& changes)>;

// Takes the directories and the membership from the flags of `snapshot restore`, and checks them
// before it calls `write`. A failure leaves nothing behind.
Exit restore_directory(const Invocation& in, const WriteDatabase& write);

}  // namespace gatehouse::ctl
