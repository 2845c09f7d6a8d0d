// Which history (docs/histories.md) a proxy uses when its endpoints have several, as when a member
// is forced beside a running majority. Writes to the wrong one are lost, so in doubt the choice
// does not change, even if calls then fail. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/rpc/metadata.h"

namespace gatehouse::upstream {

// What one endpoint has last reported.
class ReportedHistory {
 public:
  // An election must not send clients to another history and back.
  static constexpr uint64_t kElectionGraceMs = 10'000;

  // See etcd/history_metadata.h.
  void update(const rpc::Metadata& response, uint64_t now_ms);
  void on_disconnected() { current_ = false; }

  uint64_t id() const { return id_; }  // 0: unknown
  uint64_t start_unix_ms() const { return start_unix_ms_; }
  bool forced() const { return forced_; }
  // It was reported on the connection that is open now.
  bool current() const { return current_; }
  // It has a leader, or lost it less than kElectionGraceMs ago.
  bool active(uint64_t now_ms) const { return current_ && id_ != 0 && now_ms < active_until_ms_; }
  bool is_new(uint64_t now_ms) const { return now_ms < first_seen_ms_ + kElectionGraceMs; }
  // It is active, or was first seen so recently that an election may be in progress.
  bool may_be_active(uint64_t now_ms) const {
    return active(now_ms) || (current_ && id_ != 0 && is_new(now_ms));
  }
  bool has_leader() const { return current_ && active_until_ms_ == UINT64_MAX; }
  // It has reported a leader since `other` first reported its history.
  bool led_beside(const ReportedHistory& other) const {
    return has_leader() && last_seen_ms_ >= other.first_seen_ms_;
  }

 private:
  uint64_t id_ = 0;
  uint64_t start_unix_ms_ = 0;
  uint64_t first_seen_ms_ = 0;
  uint64_t last_seen_ms_ = 0;
  uint64_t active_until_ms_ = 0;
  bool current_ = false;
  bool forced_ = false;
};

// Chooses the history with the most active endpoints, and the oldest of those, except that:
// - If none is active, the choice stays: abandoned members must not stand in for restarting ones.
// - It waits for an election that could change the result.
// - A rival, which was active while most endpoints had a leader in the chosen history, lacks that
//   history's writes. It must outnumber the endpoints of that history even if they are down.
// - It returns from a forced history to an older one only after both have had leaders for
//   kYieldMs, or when no endpoint is left in the forced one.
class HistoryChoice {
 public:
  // Members that were given up stop well within this time of reaching the forced member.
  static constexpr uint64_t kYieldMs = 30'000;
  // Differs from every reported history: it is not known yet which side will remain.
  static constexpr uint64_t kUndecided = UINT64_MAX - 1;

  void update(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  // 0: no history has been active yet.
  uint64_t id() const { return yield_by_ms_ == UINT64_MAX ? id_ : kUndecided; }

 private:
  void note_rivals(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  // Must be called at each update, because it keeps the time.
  bool expect_to_yield(std::span<const ReportedHistory> endpoints, const ReportedHistory& other,
                       uint64_t now_ms);
  bool is_rival(uint64_t id) const;

  uint64_t id_ = 0;
  std::vector<uint64_t> rivals_;
  uint64_t yield_by_ms_ = UINT64_MAX;
};

}  // namespace gatehouse::upstream
