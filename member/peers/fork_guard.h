// ForkGuard: settles which side serves after a peer has forced a new cluster, a *fork*, from this
// member's history.
//
// If a member has run since before the force and has had a leader after it, the majority was not
// lost, and the history continues. Otherwise the operator has given this member up: it steps down
// and takes no part in elections. Each fork is judged once, and one member's verdict that the
// history continues holds for all.
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "member/peers/fork_records.h"
#include "member/peers/history_reports.h"
#include "member/peers/peers.h"

namespace gatehouse::member {

class ForkGuard {
 public:
  // All outlive it.
  struct Deps {
    const Options& options;
    const membership::Cluster& cluster;
    replica::Replica& replica;
    Peers& peers;
    replica::Host& host;
    env::FileSystem& files;
  };

  // Before the replica handles its first message.
  ForkGuard(env::Executor& executor, const Deps& deps, log::Logger logger);

 private:
  void tick();
  void on_answers(const std::vector<PeerHistory>& answers);
  void judge(uint64_t fork, const etcd::History& theirs);
  void enforce();
  std::string explain(uint64_t fork) const;

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  const uint64_t interval_ms_;
  const uint64_t started_unix_ms_ = deps_.host.unix_ms();
  uint64_t led_unix_ms_ = 0;  // when it last had a leader
  uint64_t applied_ = 0;      // at the previous tick, once it has caught up
  uint64_t next_log_ms_ = 0;
  std::optional<ForkRecords> records_;       // once the history is known
  std::map<uint64_t, uint64_t> verdict_ms_;  // by fork: when the wait for evidence ends
  std::map<uint64_t, std::string> urls_;     // by fork: a member of it in the last answers
  transport::FanOut fan_out_{executor_, deps_.peers.pool()};
  env::Timer timer_{executor_, [this] { tick(); }};
};

}  // namespace gatehouse::member
