// Monitor: scrubs the database, and acts on damage however it was found. The member then refuses
// clients, hands leadership to an intact voter and, with --autopilot, leaves to be replaced when
// policy.h allows it. It raises no alarm, because the other members are not affected.
//
// Thread: the Raft loop. The database is read in the background.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "common/env/background_pool.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "member/integrity/policy.h"
#include "member/peers/peers.h"
#include "member/replica/replica.h"

namespace gatehouse::integrity {

class Monitor {
 public:
  // All outlive the monitor and its background work.
  struct Deps {
    replica::Replica& replica;
    apply::State state;
    member::Peers& peers;
    env::BackgroundPool& background;
    metrics::Registry& registry;
    bool autopilot;
    uint64_t max_unstored_bytes;               // of log that a stuck member keeps in memory
    std::function<void(const Status&)> leave;  // ends the node
    std::function<bool()> replaceable;         // with the autopilot: a successor would be admitted
  };

  Monitor(env::Executor& executor, Deps deps, log::Logger logger);

 private:
  void tick();
  void scrub();
  void on_damage(const Status& damage);
  void on_statuses(const std::vector<member::PeerStatus>& statuses);
  void hand_over(const Situation& situation);
  bool holds_too_much();
  bool is_only_voter() const;

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  replica::Damage& damage_;
  const metrics::Gauge damaged_;
  const metrics::Gauge adopted_;
  const metrics::Counter scrubs_;
  uint64_t scrub_position_ = 0;
  uint64_t next_scrub_ms_;
  std::optional<uint64_t> stuck_at_bytes_;
  env::Timer timer_{executor_, [this] { tick(); }};
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::integrity
