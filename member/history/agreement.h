// Agreement: gives this member the history ID that its cluster has, and keeps the record up to
// date. There are three ways to get the ID:
//
//   witness  After a founding or restore, every member proposes one in its announcement. A member
//            that has seen the whole log takes the first.
//   learn    Any other member takes the ID of a peer that has applied its announcement.
//   adopt    If all members have applied some index and none has an ID, a member proposes one. It
//            takes it if it has seen no other proposal and no snapshot since that index.
//
// The log alone is not enough: snapshots skip entries, and etcd and earlier releases ignore the
// proposals. No rule guesses, because members with different IDs refuse each other.
//
// Thread: that of the replica's loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/env/lifetime.h"
#include "member/history/reports.h"
#include "member/membership/history_file.h"
#include "member/peers/peers.h"

namespace gatehouse::history {

class Agreement {
 public:
  // All outlive it. The cluster has a history record.
  struct Deps {
    const member::Options& options;
    membership::Cluster& cluster;
    mvcc::Store& store;
    member::Peers& peers;
    replica::Host& host;
    env::FileSystem& files;
    env::BackgroundPool& background;
  };

  Agreement(env::Executor& executor, const Deps& deps, const raft::Restored& log,
            log::Logger logger);

  // For the entry by which the member publishes itself.
  std::string announcement();
  void start(replica::Replica& replica);
  // Before the replica stops.
  void stop();
  // After stop(), when the background pool is idle. Any thread; blocks.
  void flush();

  void on_entry_applied(const raft::Entry& entry);
  void on_published();
  // Before and after a snapshot is installed.
  void on_snapshot();

 private:
  uint64_t self() const { return deps_.cluster.local_id(); }
  etcd::History new_history();
  void observe(const raft::Entry& entry);
  void observe(const membership::Announcement& announcement);
  void accept(const etcd::History& history);
  void publish_record();
  void save();

  void tick();
  void seek_id(const std::vector<transport::FanOut::Target>& asked,
               const std::vector<PeerHistory>& answers);
  void announce(const etcd::History& proposal);

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  const membership::HistoryFile file_;
  membership::HistoryRecord record_;
  membership::HistoryRecord saved_;
  bool saving_ = false;
  const uint64_t observed_at_start_;
  membership::LandmarkSampler sampler_;
  replica::Replica* replica_ = nullptr;  // between start() and stop()

  bool witness_ = false;
  bool published_ = false;
  bool announcing_ = false;
  uint64_t basis_ = 0;        // the index of the rule "adopt"; 0 after a proposal or a snapshot
  uint64_t proposed_id_ = 0;  // on that basis
  uint64_t pause_ms_;
  bool asking_ = false;
  std::optional<transport::FanOut> fan_out_;
  env::Timer timer_{executor_, [this] { tick(); }};
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::history
