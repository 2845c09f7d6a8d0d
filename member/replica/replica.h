// Replica: one member's part in the cluster, put together: pump, apply loop, snapshots, and what it
// does on its own accord.
//
//   lanes (one per event loop) --batches--> Pump --entries--> log writer (thread)
//                                            |  ^--durable--'
//                                            '--committed--> ApplyLoop --views--> readers
//                                                                |------changes--> WatchFeed
//                                                                '------answers--> lanes
//
// Threads: made anywhere; start() and stop() on the thread of the pump's executor.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "member/replica/apply_loop.h"
#include "member/replica/auto_compactor.h"
#include "member/replica/disk_monitor.h"
#include "member/replica/file_monitor.h"
#include "member/replica/host.h"
#include "member/replica/lane.h"
#include "member/replica/member_duties.h"
#include "member/replica/pump.h"
#include "member/replica/snapshotter.h"
#include "member/replica/storage.h"
#include "member/replica/write_admission.h"

namespace gatehouse::replica {

struct ReplicaOptions {
  uint64_t tick_ms = 100;
  uint64_t election_ticks = 10;
  bool pre_vote = true;
  bool initial_tick_advance = true;
  uint64_t max_request_bytes = 1536 * 1024;
  uint64_t max_append_bytes = 1024 * 1024;  // raft::Options
  // Of entries that wait to be applied. Also scales the bounds of those that wait to be committed.
  uint64_t max_backlog_bytes = raft::Options().max_backlog_bytes;
  Snapshotter::Options snapshots;  // the directories are storage's
  MemberDuties::Options duties;    // the id is storage's
  bool strict_reconfiguration = true;  // --strict-reconfig-check
  std::optional<AutoCompactor::Options> auto_compaction;
  std::chrono::nanoseconds warn_apply = std::chrono::milliseconds(100);
  bool durable_checkpoints = false;  // the LeaseCheckpointPersist feature
  bool monitor_files = false;        // see FileMonitor
  FileMonitor::FileNumber file_number;
  Metrics metrics;
};

class Replica final : private ApplyHandler,
                      private PumpHandler,
                      private SnapshotHandler,
                      private AutoCompactor::Host {
 public:
  // What the state machine is made of; outlives the replica.
  struct State : apply::State {
    watch::WatchFeed& feed;
    uint64_t quota_bytes = 0;
  };

  // All that is referred to outlives it. `lanes`: how many loops will ask; the replica has one more
  // of its own. The log's writer is the caller's, whose on_durable must call on_durable() here.
  // kDataLoss: what was restored does not fit together.
  static Result<std::unique_ptr<Replica>> create(env::Executor& executor, env::FileSystem& files,
                                                 const ReplicaOptions& options, Storage& storage,
                                                 wal::LogWriter& log_writer, PeerSender& peers,
                                                 env::BackgroundPool& background,
                                                 const State& state, size_t lanes,
                                                 replica::Host& host, log::Logger logger);
  ~Replica();

  void start();
  // No lane hears anything any more, nothing is proposed.
  void stop();

  // A loop's way in, made on its thread, before requests come; lane 0 .. lanes - 1. It must outlive
  // the replica's work (stop()).
  std::unique_ptr<Lane> make_lane(env::Executor& executor, size_t index);

  // From the log's writer's thread.
  void on_durable(uint64_t sequence);
  // The store wants its writer tasks run; any thread.
  void wake_writer();

  const Progress& progress() const { return progress_; }
  Damage& damage() { return progress_.damage; }
  RequestIds& ids() { return ids_; }
  void set_conditions(std::vector<etcd::Condition> all) {
    progress_.conditions.set(std::move(all));
  }
  Pump& pump() { return *pump_; }
  // On the pump's thread, as all that follows.
  void end_removed(std::string_view reason);
  // Ends this member as one that has lost acknowledged entries; see lost_entries.h.
  void end_outdated(uint64_t acknowledged) { on_log_truncated(acknowledged); }
  // A snapshot leaves for a peer, and what became of it: meanwhile, and for some time after it has
  // arrived, the log is not compacted, so that the peer finds in it what it needs next.
  void hold_log_for(raft::NodeId peer);
  void report_snapshot(raft::NodeId peer, bool arrived);
  // Where received databases go.
  const std::string& snap_directory() const { return snap_directory_; }
  // A learner becomes a voter; only a leader can tell whether it has kept up.
  void promote(uint64_t id, std::function<void(const Status&)> done);
  // The versions that the members run are known now (Host::lowest_version).
  void check_version();
  // The database is full.
  void raise_no_space();
  // That member's data is not what it should be.
  void raise_corrupt(uint64_t member);
  // AutoCompactor::expired_revision(), or 0 if no retention is configured.
  int64_t expired_revision() const {
    return auto_compactor_ ? auto_compactor_->expired_revision() : 0;
  }
  // As Lane::read_index().
  void read_index(Lane::ReadDone done) { own_lane_->read_index(std::move(done)); }
  // The lane on the pump's thread, until stop().
  Lane& own_lane() { return *own_lane_; }
  uint64_t timeout_ms() const { return timeout_ms_; }
  // Of all lanes, for metrics; any thread.
  uint64_t pending_proposals() const;
  uint64_t failed_proposals() const;

  // On the pump's thread: told, in place or later, when all that was committed here before this
  // call is applied.
  void when_caught_up(Lane::ReadDone done);

  // On the pump's thread: a change is proposed, and told of when it was applied here.
  void change_membership(raftpb::ConfChange change, std::function<void(const Status&)> done);

 private:
  Replica(env::Executor& executor, env::BackgroundPool& background, const ReplicaOptions& options,
          const State& state, size_t lanes, uint64_t member_id, replica::Host& host,
          log::Logger logger);

  void wire(env::FileSystem& files, Storage& storage, std::unique_ptr<raft::Core> core,
            wal::LogWriter& log_writer, PeerSender& peers);

  // ApplyHandler
  Result<raftpb::ConfState> change_configuration(const raftpb::ConfChangeV2& change) override;
  void on_applied(uint64_t index) override;
  void on_entry_applied(const raft::Entry& entry) override;
  void on_term_began(uint64_t term) override;
  void on_conf_change(uint64_t id, const Status& status) override;
  void on_unsupported(const Status& why) override { host_.on_fatal(why); }
  void on_no_space() override { duties_->raise_no_space(); }
  void on_removed() override;
  void on_batch(uint64_t index, uint64_t term) override;
  void answer(size_t lane, std::vector<Answer> answers) override;
  void restore(std::shared_ptr<const raft::Snapshot> snapshot, std::function<void()> done) override;

  // PumpHandler
  void on_soft_state(const raft::SoftState& before, const raft::SoftState& now) override;
  void on_tick() override;
  void on_appended(const std::vector<raft::Entry>& entries) override;
  void on_log_truncated(uint64_t acknowledged) override;
  bool may_have_lost_entries() const override { return !duties_->published(); }
  void on_lost(size_t lane, uint64_t up_to_id) override;
  void release_reads(size_t lane, uint64_t ticket) override;

  // SnapshotHandler
  void on_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to) override;
  void on_snapshot_failed(const Status& why) override {
    if (!backend::is_damage(why)) host_.on_fatal(why);
  }

  // AutoCompactor::Host
  int64_t revision() override { return state_.store.view()->revision(); }
  bool is_leader() override { return progress_.is_leader; }
  void compact(int64_t revision, std::function<void(const Status&)> done) override;

  // Passes a lane's batch to the pump, without the writes that are refused.
  void submit(LaneBatch batch);
  void refuse(size_t lane, std::vector<uint64_t> ids);
  bool learner_ready(uint64_t id) const;
  void record_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to);
  bool log_held();
  void expire_conf_changes();
  void check_files();

  env::Executor& executor_;
  env::BackgroundPool& background_;
  const ReplicaOptions options_;
  const State state_;
  replica::Host& host_;
  const log::Logger logger_;
  const uint64_t member_id_;
  const uint64_t timeout_ms_;
  Progress progress_;
  DiskMonitor disk_monitor_{progress_, options_.election_ticks, logger_};
  FileMonitor file_monitor_{executor_, background_, progress_, logger_};
  RequestIds ids_;
  WriteAdmission admission_;

  struct Port {
    env::Executor* executor = nullptr;
    Lane* lane = nullptr;
  };
  std::vector<std::atomic<Port*>> ports_;  // by lane; set once each
  Mutex ports_mutex_;
  std::vector<std::unique_ptr<Port>> owned_ports_ GUARDED_BY(ports_mutex_);

  std::unique_ptr<Lane> own_lane_;
  wal::LogWriter* log_writer_ = nullptr;
  std::unique_ptr<ApplyLoop> apply_;
  std::unique_ptr<Pump> pump_;
  std::unique_ptr<Snapshotter> snapshotter_;
  bool lowered_ = false;  // the cluster's version, by a downgrade; the apply loop's
  std::unique_ptr<MemberDuties> duties_;
  std::unique_ptr<AutoCompactor> auto_compactor_;
  struct ConfChange {
    uint64_t deadline_ms;
    std::function<void(const Status&)> done;
  };
  std::unordered_map<uint64_t, ConfChange> conf_changes_;
  std::string snap_directory_;
  // Peers to whom a snapshot is under way (UINT64_MAX), or has come, and until when the log is
  // held.
  std::unordered_map<raft::NodeId, uint64_t> held_for_;
  env::Lifetime lifetime_;
  env::FileSystem* files_ = nullptr;
  bool failed_ = false;  // the backend, and it was told
  env::Timer removal_timer_;
  std::atomic<bool> stopped_{false};
};

}  // namespace gatehouse::replica
