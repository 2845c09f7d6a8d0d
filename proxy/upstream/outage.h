// Outage: the time during which gRPC clients do not notice that no member is reachable.
//
// etcd's clients wait for a connection, but do not retry a write that has failed. The wait is counted
// from the start of the outage and not per call. hand_backs.h lets a Go client try other proxies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace gatehouse::upstream {

class Outage {
 public:
  // After an outage, members have this long to elect a leader, and streams have this long to
  // resume once a member serves.
  static constexpr uint64_t kResumeMs = 3000;

  explicit Outage(uint64_t wait_ms) : wait_ms_(wait_ms) {}

  void set_reachable(bool reachable, uint64_t now_ms) {
    if (std::exchange(reachable_, reachable) == reachable) return;
    if (!reachable) {
      ends_ms_ = now_ms + wait_ms_;
    } else if (!std::exchange(starting_, false)) {
      election_ends_ms_ = now_ms + kResumeMs;
    }
  }
  void on_serving(uint64_t now_ms) {
    if (reachable_) ends_ms_ = std::min(ends_ms_, now_ms + kResumeMs);
  }
  void end_wait() { ends_ms_ = 0; }

  // How much longer calls wait for a member; 0 if they do not.
  uint64_t call_wait_ms(uint64_t now_ms) const {
    return reachable_ ? 0 : std::max(ends_ms_, now_ms) - now_ms;
  }
  // Streams are kept for longer, because members that return have yet to elect a leader.
  bool keeps_streams(uint64_t now_ms) const { return now_ms < ends_ms_; }
  // Whether they are kept even if a member answers "no leader". The proxy resumes a stream sooner
  // than its client would, and so runs into elections that the client would miss. Its first
  // connection resumes nothing.
  bool awaits_election(uint64_t now_ms) const {
    return keeps_streams(now_ms) && now_ms < election_ends_ms_;
  }

 private:
  const uint64_t wait_ms_;
  bool reachable_ = true;
  bool starting_ = true;  // no member has been reached yet
  uint64_t ends_ms_ = 0;
  uint64_t election_ends_ms_ = 0;
};

}  // namespace gatehouse::upstream
