// LagMonitor: finds members that answer but have fallen behind the cluster (a hung disk, a
// partition from their peers) and moves their reads and streams to members that have not.
//
// A member is suspected when a call to it is slow, or its Status is missing, has no leader, reports
// a stalled disk or shows a lower applied index than another's. A stream that has stopped looks
// like one with nothing to deliver, so a member with streams is also suspected, once per Status, as
// soon as the members do not all report the same revision and leader.
//
// A suspect gets a read probe (read_probe.h). If that does not succeed within one round, all
// members are probed in every round. The suspect is lagging once it has waited kLagMs while others
// succeeded. The verdict is relative, so nothing moves when all members are slow or there is no
// quorum. It does not rest on indexes, which a restore resets and authentication can hide.
// A sole endpoint only gets Status probes in the rounds, which show whether its connection is dead.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <vector>

#include "common/env/executor.h"

namespace gatehouse::upstream {

class Endpoint;

class LagMonitor {
 public:
  static constexpr uint64_t kRoundMs = 150;  // also the age at which a call is slow
  static constexpr uint64_t kLagMs = 1000;
  // One lost round can be chance: after an election, members resume one after another.
  static constexpr uint32_t kRoundsToLose = 2;
  // After kFastRounds in a row, rounds are kSlowRoundMs long, to spare a cluster in trouble.
  static constexpr uint32_t kFastRounds = 40;
  static constexpr uint64_t kSlowRoundMs = 500;

  // Both outlive it. The list may change between turns, and includes the endpoints that are leaving.
  LagMonitor(env::Executor& executor, const std::vector<Endpoint*>& endpoints)
      : endpoints_(endpoints), timer_(executor, [this] { run_round(); }) {}

  // A call has begun to wait for a response.
  void schedule_round() {
    if (!timer_.armed()) timer_.arm(kRoundMs);
  }
  // How long the fastest connected member took to report its status.
  uint64_t fastest_status_ms() const;
  // A Status probe has ended, with or without a response.
  void on_status(Endpoint& endpoint);
  // The members' health may have changed, also through another loop's probe or verdict.
  void on_health();

 private:
  bool is_suspect(const Endpoint& endpoint) const;
  bool members_agree() const;
  void send_deferred_probes();
  void run_round();

  const std::vector<Endpoint*>& endpoints_;
  env::Timer timer_;
  uint32_t rounds_in_a_row_ = 0;
};

}  // namespace gatehouse::upstream
