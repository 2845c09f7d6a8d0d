// ApplyLoop: committed entries into the state machine, a batch at a time, and their outcomes to
// whoever waits.
//
// A batch is what one Ready handed over. Its effects, the index up to which it goes and the
// configuration are one change of the backend; readers and watchers see them together.
//
// Thread: that of its executor, the backend's writer. It may be the pump's; then everything happens
// within the call, but for what would keep heartbeats waiting: batches rest while the backend's
// disk is behind, and a request that has very many keys or needs the disk is carried out in the
// background.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "member/apply/applier.h"
#include "member/raft/log.h"
#include "member/raft/types.h"
#include "member/replica/apply_times.h"
#include "member/replica/lane.h"
#include "member/replica/progress.h"
#include "member/replica/pump.h"
#include "member/replica/request_ids.h"
#include "member/watch/feed.h"

namespace gatehouse::replica {

// What applying leads to. All on the loop's thread.
class ApplyHandler {
 public:
  // Changes the core's configuration; the new one.
  virtual Result<raftpb::ConfState> change_configuration(const raftpb::ConfChangeV2& change) = 0;
  // The state machine has everything up to here.
  virtual void on_applied(uint64_t index) = 0;
  // See Host::on_entry_applied().
  virtual void on_entry_applied(const raft::Entry& /*entry*/) {}
  // The first entry of a term: if this member leads it, it leads from here on.
  virtual void on_term_began(uint64_t term) = 0;
  // A membership change took effect, or was refused: to its proposer, to the transport.
  virtual void on_conf_change(uint64_t id, const Status& status) = 0;
  // The next entry is one that this member must not pass over and cannot apply: it has to end.
  virtual void on_unsupported(const Status& why) = 0;
  // This member's database is full.
  virtual void on_no_space() = 0;
  // This member was removed.
  virtual void on_removed() = 0;
  // After each batch, for snapshots: what is durable only with the backend's next commit.
  virtual void on_batch(uint64_t index, uint64_t term) = 0;
  // Outcomes to the lane.
  virtual void answer(size_t lane, std::vector<Answer> answers) = 0;
  // A snapshot from the leader, which the log has a record of, is to take the place of all state;
  // `done` when it has. Until then nobody here touches the state machine.
  virtual void restore(std::shared_ptr<const raft::Snapshot> snapshot,
                       std::function<void()> done) = 0;

 protected:
  ~ApplyHandler() = default;
};

class ApplyLoop final : public CommitSink {
 public:
  struct Options {
    std::chrono::nanoseconds warn_apply =
        std::chrono::milliseconds(100);  // --warning-apply-duration
    Metrics metrics;
    uint64_t stall_ms = 1000;           // a longer wait for the database is a stall
    uint64_t last_inherited_index = 0;  // see inherited_log.h
  };

  // `applied`: what the backend has. Its term as well: a compaction that goes on may call for a
  // snapshot of this point before any entry is applied.
  ApplyLoop(env::Executor& executor, env::BackgroundPool& background, const Options& options,
            const apply::Parts& parts, size_t lanes, RequestIds& ids, Progress& progress,
            watch::WatchFeed& feed, raft::LogPosition applied, ApplyHandler& handler,
            log::Logger logger);

  void on_committed(std::shared_ptr<const raft::Snapshot> snapshot,
                    std::vector<raft::Entry> entries) override;

  // Any thread: the answer to a request that was put off.
  void complete_later(uint64_t id, apply::Outcome outcome);

  // Nothing is applied any more. What is done in the background is still finished there.
  void stop() { stopped_ = waiting_ = true; }

  // The store's tasks for the writer (removals of a compaction).
  void run_writer_tasks();

  // Of the last entry applied; on this loop's thread.
  uint64_t applied_index() const { return index_; }
  const raftpb::ConfState& conf_state() const { return conf_state_; }
  void set_conf_state(raftpb::ConfState state) { conf_state_ = std::move(state); }

 private:
  struct Batch {
    std::shared_ptr<const raft::Snapshot> snapshot;
    std::vector<raft::Entry> entries;
    size_t next = 0;
  };

  void run();
  void set_resting(bool resting);
  void end_slice_if_due();
  // False when it has to wait for what is done in the background.
  bool apply(const raft::Entry& entry);
  apply::Outcome apply_compaction(const apply::Request& request);
  // Applies nothing from this entry on.
  bool give_up(const raft::Entry& entry, const Status& why);
  // The same, for a request whose effect depends on a damaged record. It has changed nothing.
  bool halt(const apply::Request& request, const Status& damage);
  // First loads the records for `preloaded`.
  void apply_in_background(const raft::Entry& entry, const apply::Request& request,
                           std::vector<apply::Request> preloaded);
  // A few, starting with the current one. They have views into their entries.
  std::vector<apply::Request> next_requests() const;
  void settle(const apply::Request& request, apply::Outcome outcome);
  void reached(const raft::Entry& entry);
  bool apply_v2(const raft::Entry& entry);
  void apply_conf_change(const raft::Entry& entry);
  void restored(const raft::Snapshot& snapshot);
  void finish_batch() { tell(publish()); }
  std::vector<mvcc::Change> publish();  // on whichever thread is the writer
  void tell(std::vector<mvcc::Change> changes);

  env::Executor& executor_;
  env::BackgroundPool& background_;
  const apply::Parts parts_;
  const std::unique_ptr<apply::Applier> applier_;
  RequestIds& ids_;
  Progress& progress_;
  watch::WatchFeed& feed_;
  ApplyHandler& handler_;
  const log::Logger logger_;
  const uint64_t stall_ms_;
  const uint64_t last_inherited_index_;
  ApplyTimes times_;

  std::deque<Batch> batches_;
  bool waiting_ = false;  // for another thread
  bool stopped_ = false;
  bool away_ = false;       // another thread is the writer
  bool resting_ = false;    // until the backend has room
  bool running_ = false;
  uint64_t index_;
  uint64_t term_;
  uint64_t written_term_ = 0;  // to this database; one that came from elsewhere may have none
  bool dirty_ = false;  // something since the last finish_batch()
  raftpb::ConfState conf_state_;
  std::vector<std::vector<Answer>> answers_;  // by lane
  env::Timer next_slice_;
  uint64_t slice_end_us_ = 0;
  std::function<void()> end_rest_;
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::replica
