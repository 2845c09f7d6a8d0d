// Operations: what services ask of a member beside proposals and reads, carried to the thread it
// belongs on and back.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "common/env/executor.h"
#include "member/api/context.h"
#include "member/auth/password_pool.h"
#include "member/membership/cluster.h"
#include "member/peers/peers.h"
#include "member/replica/replica.h"

namespace gatehouse::member {

class Operations final : public api::Operator {
 public:
  // `executor` is the replica's. All outlive it; the replica is told later, before the first call.
  Operations(env::Executor& executor, membership::Cluster& cluster, bool strict_reconfiguration,
             uint64_t heartbeat_ms);

  void set_replica(replica::Replica* replica, Peers* peers) {
    replica_ = replica;
    peers_ = peers;
  }

  bool hash(replica::Lane& lane, std::function<void()> work, std::function<void()> then) override {
    return passwords_.run(lane.executor(), std::move(work), std::move(then));
  }
  void move_leader(replica::Lane& lane, uint64_t target, Done done) override;
  void change_membership(replica::Lane& lane, raftpb::ConfChange change, std::string token,
                         Done done) override;
  // The member is about to end: nobody hands leadership over to it any more. If it leads others,
  // the voter that has most of its log is asked to lead, then the next. `done` comes on the
  // replica's thread, when one of them leads, and after an election timeout in any case; at once
  // when no other voter is connected. A candidate, or a leader that has had no answer yet, first
  // waits a few heartbeats for one. Any thread.
  void hand_over(std::function<void()> done);
  void renew_at_leader(replica::Lane& lane, int64_t id,
                       std::function<void(Result<int64_t>)> done) override;
  void time_to_live_at_leader(replica::Lane& lane, std::string request,
                              std::function<void(Result<std::string>)> done) override;
  void refresh_view() override;
  void raise_no_space() override;
  bool out_of_space() const override {
    const alarm::AlarmStore* alarms = guarding_;
    return alarms != nullptr && (disk_low_ || alarms->any(alarm::kNoSpace));
  }
  // Enables out_of_space(), for --autopilot. Returns the flag to set while the disk is low.
  std::atomic<bool>& guard_space(const alarm::AlarmStore& alarms) {
    guarding_ = &alarms;
    return disk_low_;
  }

 private:
  // --strict-reconfig-check: no change that would lose a quorum of members that run.
  Status check_strictly(const membership::ParsedChange& change) const;
  // Voters, this one included, that it has been connected to for some time.
  size_t connected_voters() const;
  Status check_connected_to_add() const;
  Status check_connected_to_remove(uint64_t id) const;
  void promote(uint64_t id, std::string token, Done done);

  // Of a leadership transfer: asks at each tick whether it is done.
  struct Transfer;
  void watch_transfer(std::shared_ptr<Transfer> transfer);

  struct HandOver;
  bool could_inherit(const raft::Progress& member) const;  // another voter that is connected
  // False: there is none that was not asked.
  bool ask_next_heir(HandOver& hand_over);
  // False: it is over.
  bool go_on(HandOver& hand_over);
  void watch_hand_over(const std::shared_ptr<HandOver>& hand_over);

  env::Executor& executor_;
  membership::Cluster& cluster_;
  const bool strict_;
  const uint64_t heir_patience_ms_;
  replica::Replica* replica_ = nullptr;
  Peers* peers_ = nullptr;
  std::atomic<bool> raising_{false};
  std::atomic<const alarm::AlarmStore*> guarding_{nullptr};
  std::atomic<bool> disk_low_{false};
  auth::PasswordPool passwords_;
};

}  // namespace gatehouse::member
