// Which history (docs/design/rules.md) a proxy uses when its endpoints have several, as when a member
// is forced beside a running majority. Writes to the wrong one are lost, so in doubt the choice
// does not change, even if calls then fail. docs/design/rules.md has the table.
//
// A cluster is left only for its restores and forces; any other needs forget().
//
// A member that reports no history, such as etcd, is judged by its cluster ID instead. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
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
  // Takes over what a connection to the same endpoint has just been told.
  void update(const ReportedHistory& fresh, uint64_t now_ms);
  void set_cluster_id(uint64_t id) { cluster_id_ = id; }
  void on_disconnected() { current_ = false; }

  uint64_t id() const { return history_.id; }  // 0: unknown
  const etcd::History& history() const { return history_; }
  uint64_t cluster_id() const { return cluster_id_; }  // 0: unknown
  // "history 5be0c1d27a9e4f13", or else "cluster ID cdf818194e3a8c32".
  std::string describe() const;
  // The endpoint has been reachable ever since this report.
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
  void update(etcd::History history, bool disowned, bool led, uint64_t now_ms);

  etcd::History history_;
  uint64_t cluster_id_ = 0;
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
  bool unrelated = false;     // it has no known ancestry in common with the one in use
  bool replaces = false;      // most endpoints report it, as a restore or against a mere guess
  bool contested = false;     // another history ties with it, or would win after an election
  // The one in use is a mere guess, but clients have relied on it.
  bool guess_has_served = false;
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
  // The next update() chooses as at the start. Only a different result counts as a change.
  void forget();
  // The chosen cluster has answered a client.
  void on_served() { served_ = true; }
  bool served() const { return served_; }
  // 0: no history has been active yet.
  uint64_t id() const { return uses_none_ ? kUndecided : chosen_.id; }
  // What an endpoint must have that has not reported yet; 0 if no endpoint has a history.
  uint64_t expected_id() const { return id() == 0 && any_known_ ? kUndecided : id(); }
  // 0: unknown. kUndecided: several clusters have equally many endpoints.
  uint64_t cluster_id() const { return cluster_id_; }
  bool undecided() const { return uses_none_ || uses_no_cluster_ || cluster_id_ == kUndecided; }
  // Whether an endpoint with this report must get no requests.
  bool excludes(const ReportedHistory& report) const;
  // The last choice, in the format of ReportedHistory::describe().
  std::string describe() const;
  // How often an earlier choice has been replaced.
  uint64_t changes() const { return changes_; }

 private:
  void update_by_cluster_id(std::span<const ReportedHistory> endpoints);
  void update_by_history(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  void change_to(const etcd::History& history, uint64_t cluster_id, bool first);
  bool is_own(const ReportedHistory& report) const;
  bool is_related(const ReportedHistory& candidate) const;
  bool is_replaced_by(const ReportedHistory& candidate, int64_t votes,
                      std::span<const ReportedHistory> endpoints) const;
  bool guess_has_served(std::span<const ReportedHistory> endpoints) const;
  ChoiceFacts gather(std::span<const ReportedHistory> endpoints, const ReportedHistory& candidate,
                     uint64_t now_ms);
  void note_rivals(std::span<const ReportedHistory> endpoints, uint64_t now_ms);
  bool is_rival(const etcd::History& history) const;

  etcd::History chosen_;
  uint64_t cluster_id_ = 0;
  uint64_t changes_ = 0;
  std::string forgotten_;  // describe() before forget(), until the next choice
  // False while the first choice is a guess: most endpoints have never reported it.
  bool confirmed_ = false;
  bool served_ = false;
  bool uses_none_ = false;
  bool uses_no_cluster_ = false;  // the same, by cluster ID
  bool any_known_ = false;
  std::vector<uint64_t> rivals_;
  uint64_t yield_by_ms_ = UINT64_MAX;
};

}  // namespace gatehouse::upstream
