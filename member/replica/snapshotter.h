// Snapshotter: points from which a restart need not go back in the log.
//
// Every `every` applied entries, or `every_bytes` of them: the backend is committed, a .snap file says which point it is, the
// log gets a record of it, segments that only older points need are let go, and the core forgets
// the entries further back than followers are likely to be. In this order: what a step relies on is
// durable before it.
//
// Threads: on_batch() on the apply loop's; the work on a thread of its own (see own_thread).
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "common/base/mutex.h"
#include "common/env/file_system.h"
#include "common/log/log.h"
#include "member/backend/backend.h"
#include "member/backend/retired_files.h"
#include "member/raft/types.h"
#include "member/snap/snap.h"

namespace gatehouse::replica {

// Any thread.
class SnapshotHandler {
 public:
  // The snapshot is durable: records it in the log, and lets the core forget up to `compact_to` or,
  // where more than keep_bytes came behind that, further.
  virtual void on_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to) = 0;
  // A disk that fails ends the member.
  virtual void on_snapshot_failed(const Status& why) = 0;

 protected:
  ~SnapshotHandler() = default;
};

class Snapshotter {
 public:
  struct Options {
    uint64_t every = 10'000;         // --snapshot-count
    uint64_t keep = 5'000;           // --snapshot-catchup-entries
    // The log is held in memory: few entries may be large.
    uint64_t every_bytes = uint64_t{256} << 20;
    uint64_t keep_bytes = uint64_t{256} << 20;
    std::string snap_directory;
    std::string wal_directory;
    uint32_t max_snapshots = 5;      // files kept; 0: all
    uint32_t max_wals = 5;
    uint64_t purge_interval_ms = 30'000;
    // False: no thread, the work is done within on_batch(). For simulations, which must not have
    // one.
    bool own_thread = true;
    std::function<void(const snap::SaveTimes&)> on_saved;  // on the snapshotter's thread; or empty
  };
  Snapshotter(env::FileSystem& files, backend::Backend& backend, const Options& options,
              uint64_t last_index, SnapshotHandler& handler, log::Logger logger);
  ~Snapshotter();  // finishes the one under way

  // The state machine is at this point, `applied_bytes` of the log behind the start; `describe` makes the configuration and the members' JSON of
  // it, when a snapshot is due.
  using Describe = std::function<raft::Snapshot()>;
  void on_batch(uint64_t index, uint64_t applied_bytes, const Describe& describe);

  // The next batch calls for a snapshot, however little came since the last.
  void force() { forced_ = true; }

  // The state machine came to this point by a snapshot from the leader, which is durable.
  void on_restored(uint64_t index) { last_index_ = index; }

  uint64_t last_index() const { return last_index_; }

 private:
  void run();
  void take(const std::shared_ptr<const raft::Snapshot>& snapshot);
  void purge(backend::RetiredFiles* retired);

  env::FileSystem& files_;
  backend::Backend& backend_;
  const Options options_;
  SnapshotHandler& handler_;
  const log::Logger logger_;

  uint64_t last_index_;  // the apply loop's, as the next
  uint64_t last_bytes_ = 0;
  bool forced_ = false;

  Mutex mutex_;
  std::condition_variable wake_;
  std::shared_ptr<const raft::Snapshot> wanted_ GUARDED_BY(mutex_);
  bool busy_ GUARDED_BY(mutex_) = false;
  bool stopping_ GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace gatehouse::replica
