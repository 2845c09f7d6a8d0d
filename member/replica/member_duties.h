// MemberDuties: what a member does on its own accord: tells its name and URLs, settles the
// cluster's version, lets leases expire, raises the alarm when its database is full.
//
// Each is a proposal like a client's, through a lane of its own.
//
// Thread: that of the lane's executor, the pump's.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "member/alarm/alarm_store.h"
#include "member/auth/store.h"
#include "member/lease/lessor.h"
#include "member/membership/cluster.h"
#include "member/replica/host.h"
#include "member/replica/lane.h"

namespace gatehouse::replica {

class MemberDuties {
 public:
  struct Options {
    uint64_t member_id = 0;
    std::string name;
    std::vector<std::string> client_urls;
    uint64_t election_timeout_ms = 1000;
    bool checkpoint_leases = false;  // the LeaseCheckpoint feature
    std::function<void()> on_published = [] {};  // before Host::on_ready()
  };

  MemberDuties(Lane& lane, const Options& options, lease::Lessor& lessor, alarm::AlarmStore& alarms,
               membership::Cluster& cluster, const auth::Store& users, Host& host,
               log::Logger logger);

  // Once the pump runs.
  void start();
  // This member has applied an entry that it proposed since it started.
  bool published() const { return published_; }
  // This member leads from now on (the first entry of its term was applied), or no more.
  void on_leading();
  void on_not_leading();
  // A snapshot has replaced the state. What was proposed may be part of it, and is never answered.
  void on_restored();

  // This member's database is full. Nothing while the alarm is on for any member.
  void raise_no_space();
  // That member's state is not what it should be; 0: among several nobody knows whose.
  void raise_corrupt(uint64_t member);
  // Raises the cluster's version to what all members can do, or lowers it to what a downgrade asks.
  void check_version();

 private:
  static constexpr uint64_t kVersionCheckMs = 4000;

  void raise(const alarm::Alarm& alarm);
  void publish();
  void scan_leases();
  void revoke_expired();
  void revoke(int64_t lease);
  void checkpoint_leases();
  uint64_t propose(apply::Kind kind, const google::protobuf::MessageLite& message, Lane::Done done);

  Lane& lane_;
  const Options options_;
  lease::Lessor& lessor_;
  alarm::AlarmStore& alarms_;
  membership::Cluster& cluster_;
  const auth::Store& users_;
  Host& host_;
  const log::Logger logger_;

  uint64_t publishing_ = 0;  // the proposal that waits for its answer
  bool published_ = false;
  bool leading_ = false;
  std::set<alarm::Alarm> raising_;
  bool version_under_way_ = false;
  size_t revokes_under_way_ = 0;
  uint64_t confirming_ = 0;  // the read that confirms leadership before a batch of revocations
  env::Timer publish_timer_;
  env::Timer lease_timer_;
  env::Timer version_timer_;
};

}  // namespace gatehouse::replica
