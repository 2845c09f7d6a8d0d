// Which history (docs/histories.md) a proxy uses when its endpoints have several, as when a member
// is forced beside a running majority. Writes to the wrong one are lost, so in doubt the choice
// does not change, even if calls then fail. docs/rules.md has the table. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "common/rpc/metadata.h"
#include "etcd/history.h"

namespace gatehouse::upstream {

// What one endpoint has last reported.
class ReportedHistory {
 public:
  // An election must not send clients to another history and back.
  static constexpr uint64_t kElectionGraceMs = 10'000;

  // See etcd/history_metadata.h.
  void update(const rpc::Metadata& response, uint64_t now_ms);
  void on_disconnected() { current_ = false; }

  uint64_t id() const { return history_.id; }  // 0: unknown
  const etcd::History& history() const { return history_; }
  // It was reported on the connection that is open now.
  bool current() const { return current_; }
  // The member has stopped because it has founded its cluster a second time.
  bool disowned() const { return disowned_; }
  // It has a leader, or lost it less than kElectionGraceMs ago.
  bool active(uint64_t now_ms) const { return current_ && id() != 0 && now_ms < active_until_ms_; }
  bool is_new(uint64_t now_ms) const { return now_ms < first_seen_ms_ + kElectionGraceMs; }
  // It is active, or has started so recently that an election may be in progress.
  bool may_be_active(uint64_t now_ms) const {
    return active(now_ms) || (current_ && id() != 0 && now_ms < started_ms_ + kElectionGraceMs);
  }
  bool has_leader() const { return current_ && active_until_ms_ == UINT64_MAX; }
  // It has a history, or has reported none since `other` first reported its own.
  bool answered_beside(const ReportedHistory& other) const {
    return current_ && (id() != 0 || last_seen_ms_ >= other.first_seen_ms_);
  }
  // It has reported a leader since `other` first reported its history.
  bool led_beside(const ReportedHistory& other) const {
    return has_leader() && last_seen_ms_ >= other.first_seen_ms_;
  }

 private:
  etcd::History history_;
  uint64_t first_seen_ms_ = 0;
  uint64_t started_ms_ = 0;  // the first report of this history on this connection
  uint64_t last_seen_ms_ = 0;
  uint64_t active_until_ms_ = 0;
  bool current_ = false;
  bool disowned_ = false;
};

// About the *candidate*: the history with the most active endpoints, or an ancestor in a tie.
struct ChoiceFacts {
  bool active = false;  // it is, and differs from the history in use
  bool first = false;   // none is in use yet
  // The one in use was forced from it, and has not yet seen it keep a leader for kYieldMs.
  bool may_yield = false;
  bool both_lead = false;
  // It was active while the one in use had a leader, so it lacks those writes, and it does not
  // outnumber the endpoints of that one.
  bool outvoted_rival = false;
  bool founded_anew = false;  // it neither descends from other data nor precedes the one in use
  bool replaces_all = false;  // most endpoints report it, and none last reported the one in use
  bool contested = false;     // another history ties with it, or would win after an election
  bool lone_force = false;    // it is newly seen and forced, and most endpoints have not answered
};

enum class Choice : uint8_t { kStay, kChange, kUseNone };
Choice choose(const ChoiceFacts& facts);

// Gathers the facts, and remembers the choice.
class HistoryChoice {
 public:
  // Members that were given up stop well within this time of reaching the forced member.
  static constexpr uint64_t kYieldMs = 30'000;
  // Differs from every reported history: it is not known yet which side will remain.
  static constexpr uint64_t kUndecided = UINT64_MAX - 1;

  void update(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  // 0: no history has been active yet.
  uint64_t id() const { return uses_none_ ? kUndecided : chosen_.id; }
  // What an endpoint must have that has not reported yet; 0 if no endpoint has a history.
  uint64_t expected_id() const { return id() == 0 && any_known_ ? kUndecided : id(); }

 private:
  ChoiceFacts gather(std::span<const ReportedHistory> endpoints, const ReportedHistory& candidate,
                     uint64_t now_ms);
  void note_rivals(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  bool is_rival(const etcd::History& history) const;

  etcd::History chosen_;
  bool uses_none_ = false;
  bool any_known_ = false;
  std::vector<uint64_t> rivals_;
  uint64_t yield_by_ms_ = UINT64_MAX;
};

}  // namespace gatehouse::upstream
