// RaftSide: the Raft loop of a Node and what it drives: the replica, the WAL writer, the peers, the
// backup, the hash checks and the autopilot. The loop has no clients, so that no request can delay
// a heartbeat.
//
// Thread: the node's main thread, which waits for the Raft loop, unless stated otherwise.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/loop/loop_threads.h"
#include "member/autopilot/autopilot.h"
#include "member/backup/writer/service.h"
#include "member/history/agreement.h"
#include "member/history/participant.h"
#include "member/integrity/monitor.h"
#include "member/node_state.h"
#include "member/operations.h"
#include "member/peers/corruption_check.h"

namespace gatehouse::member {

class RaftSide final : private replica::Host, private CorruptionCheck::Host {
 public:
  // Called on any thread.
  class Owner {
   public:
    virtual void on_accepted() = 0;
    virtual void fail(const Status& why) = 0;

   protected:
    ~Owner() = default;
  };

  RaftSide(NodeState& node, Owner& owner) : node_(node), owner_(owner) {}

  // Startup, in this order. open() needs an open state machine, and listens on the peer URLs.
  Status configure_backup();
  Status open(size_t lanes);
  void start();

  // Shutdown, in this order, however far the startup got. stop() also waits for all background
  // work. The lanes must be stopped before stop() and destroyed before close().
  void stop_backup();
  void stop();
  void close();

  // Any thread, at any time.
  void wake_writer();
  // Any thread, between open() and close(). `done` runs on the Raft loop.
  void run_autopilot_command(autopilot::Command command, autopilot::Commands::Done done);

  // Between a successful open() and close().
  loop::EventLoop& loop() { return (*thread_)[0]; }
  replica::Replica& replica() { return *replica_; }
  Peers& peers() { return *peers_; }
  Operations& operations() { return *operations_; }

 private:
  Status open_replica(size_t lanes);
  void start_backup();
  void start_autopilot();
  void check_for_corruption();
  void monitor_integrity();

  // replica::Host
  void on_ready() override {
    history_->on_published();
    if (participant_) participant_->on_progress();
    owner_.on_accepted();
  }
  std::string announcement() override { return history_->announcement(); }
  void on_fatal(const Status& why) override { owner_.fail(why); }
  std::string lowest_version() override { return peers_->versions().lowest(); }
  void on_leases_expired(size_t count) override { node_.metrics.leases_expired.add(count); }
  void on_members_changed() override { peers_->follow_members(); }
  void on_leader_changed() override;
  void on_entry_applied(const raft::Entry& entry) override {
    history_->on_entry_applied(entry);
    if (backup_) backup_->on_entry_applied(entry);
  }
  void on_restoring(bool under_way) override {
    history_->on_snapshot();
    node_.cluster_metrics.snapshot_applying.set(under_way);
  }
  uint64_t entropy() override { return entropy_.next(); }
  uint64_t unix_ms() override;

  // CorruptionCheck::Host
  Result<mvcc::HashResult> hash_at(int64_t revision) override {
    return state_.store->hash_kv(revision);
  }
  std::vector<mvcc::HashResult> compactions() override { return state_.store->compaction_hashes(); }
  bool hash_is_stable(int64_t revision) override {
    return member::hash_is_stable(*state_.store->view(), revision);
  }
  uint64_t commit_index() override { return replica_->progress().committed; }
  void verify(const std::set<uint64_t>& peers, std::function<void(const Status&)> then) override;
  void on_agreement(const std::set<uint64_t>& peers) override;
  void read_revisions(Read then) override;
  void ask_peers(int64_t revision, PeerHashes::Done done) override {
    peers_->hashes().ask(revision, std::move(done));
  }
  bool is_leader() override { return replica_->progress().is_leader; }
  void raise_corrupt(uint64_t member) override { replica_->raise_corrupt(member); }

  NodeState& node_;
  Owner& owner_;
  const Options& options_ = node_.options;
  const log::Logger& logger_ = node_.logger;
  StateMachine& state_ = node_.state;
  env::Entropy& entropy_ = node_.environment.entropy();

  std::unique_ptr<loop::LoopThreads> thread_;
  // Separate, so that replication never queues behind the work of clients.
  env::BackgroundThreads replication_{"replication", env::BackgroundThreads::kMaxThreads,
                                      env::BackgroundThreads::Priority::kNormal};
  std::unique_ptr<Peers> peers_;
  std::optional<history::Agreement> history_;
  std::unique_ptr<replica::Replica> replica_;
  std::atomic<replica::Replica*> replica_seen_{nullptr};  // for threads that outlive a start
  std::unique_ptr<wal::LogWriter> log_writer_;
  std::unique_ptr<backup::Service> backup_;  // null without --backup-to
  std::unique_ptr<Operations> operations_;
  std::unique_ptr<CorruptionCheck> corruption_check_;
  std::optional<integrity::Monitor> integrity_;
  std::optional<autopilot::Autopilot> autopilot_;
  std::optional<history::Participant> participant_;
  std::unique_ptr<ReplicaPages> replica_pages_;
};

}  // namespace gatehouse::member
