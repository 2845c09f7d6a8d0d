// Service: a member's continuous backup.
//
//   Raft loop --applied entries--> LogBuffer --> LogShipper (thread) --------> Target
//                                    Backend --> SnapshotUploader (thread) ----^
//                                                Maintainer (thread) <---------^
//
// The Raft loop only appends to the buffer. Nothing that serves the cluster waits for the target.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "member/apply/state.h"
#include "member/backup/options.h"
#include "member/backup/target.h"
#include "member/raft/types.h"

namespace gatehouse::replica {
class Replica;
}

namespace gatehouse::backup {

class Service {
 public:
  // These must stay usable until stop() returns.
  struct Deps {
    env::Executor& raft_loop;
    replica::Replica& replica;
    apply::State state;
    uint64_t quota_bytes = 0;
    int64_t minimum_lease_ttl = 0;
    // The configured name and client URLs. At first, the stored ones may be those of a copied
    // member.
    std::string description;
    std::function<uint64_t(const membership::Members&)> configured_id;  // see Header; any thread
  };

  using OpenTarget = std::function<Result<std::unique_ptr<Target>>(const TargetOptions&)>;

  // Registers the metrics, and returns null if no target is configured. Fails for invalid options,
  // but not for an unavailable target.
  static Result<std::unique_ptr<Service>> create(const Options& options, const OpenTarget& open,
                                                 metrics::Registry& registry, log::Logger logger);
  virtual ~Service() = default;

  // On the Raft loop. start() precedes the first applied entry.
  virtual void start(const Deps& deps) = 0;
  virtual void on_entry_applied(const raft::Entry& entry) = 0;

  // Tries for up to two seconds to ship the remaining entries, then stops the threads. Required
  // after start(); not on the Raft loop.
  virtual void stop() = 0;
};

}  // namespace gatehouse::backup
