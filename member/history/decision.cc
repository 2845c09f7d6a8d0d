#include "member/history/decision.h"

#include <algorithm>

namespace gatehouse::history {
namespace {

using Mode = replica::Participation::Mode;
using Alone = replica::Participation::Alone;

constexpr raft::LogPosition kBeyondAnyLog{UINT64_MAX, UINT64_MAX};

std::pair<Row, Mode> first_matching_row(const Facts& f) {
  using enum CallerEvidence;
  if (f.contradicted) return {Row::kLostWrites, Mode::kLeave};
  if (f.former_cluster_calls) return {Row::kSecondFounding, Mode::kLeave};
  if (f.callers == kContinuing) return {Row::kSupersededCopy, Mode::kLeave};
  if (f.callers == kAhead) return {Row::kOutdatedCopy, Mode::kFull};
  if (f.abandoned) return {Row::kAbandoned, Mode::kAbstain};
  if (f.disk_low) return {Row::kStandby, Mode::kStandby};
  // The remaining rows explain why there is no leader. The transport or the limits enforce them.
  if (f.has_leader) return {Row::kServing, Mode::kFull};
  if (f.peer_conflicts) return {Row::kOtherHistory, Mode::kFull};
  if (f.callers == kLater) return {Row::kPredatesPeer, Mode::kFull};
  if (f.assumed_alone || (f.copy && f.surveyed && (!f.conclusive || f.newest_cannot_win))) {
    return {Row::kUnconfirmedCopy, Mode::kFull};
  }
  return {Row::kServing, Mode::kFull};
}

// Not every copy can be detected, so after every start a member supports only the most recent log.
raft::LogPosition vote_floor(const Facts& f) {
  if (!f.surveyed || (f.copy && !f.conclusive)) return kBeyondAnyLog;
  // The member with that log may have a hung disk, and must not stop a healthy majority.
  return f.newest_cannot_win && !f.copy ? raft::LogPosition() : f.votes.floor;
}

Alone conduct_alone(const Facts& f) {
  if (f.listening || f.callers != CallerEvidence::kNone) return Alone::kHold;
  return f.may_be_old_copy || f.founding ? Alone::kIgnoreStrangers : Alone::kLead;
}

}  // namespace

Decision decide(const Facts& facts) {
  const auto [row, mode] = first_matching_row(facts);
  replica::VoteLimits votes = facts.votes;
  votes.floor = vote_floor(facts);
  votes.copy = facts.copy;
  return {row, {mode, conduct_alone(facts), std::move(votes)}};
}

bool is_second_founding(std::span<const membership::HistoryReport> callers) {
  return std::ranges::any_of(callers, [callers](const membership::HistoryReport& caller) {
    const auto votes = std::ranges::count_if(callers, [&caller](const auto& other) {
      return other.record.history.id == caller.record.history.id &&
             std::ranges::count(caller.voters, other.member_id) > 0;
    });
    return votes > std::ssize(caller.voters) / 2;
  });
}

std::optional<Fork> find_fork(const membership::HistoryRecord& peer, uint64_t own_history) {
  if (peer.history.origin != etcd::History::Origin::kForced) return std::nullopt;
  uint64_t child = peer.history.id;
  for (etcd::History::Ancestor ancestor : peer.history.ancestors) {
    if (ancestor.id != own_history) {
      if (ancestor.id != 0) child = ancestor.id;
      continue;
    }
    // Release 0.2.0 records no term. The log shows it, but only for the latest force.
    const auto after = peer.landmarks.upper_bound(peer.start_index);
    if (ancestor.term == 0 && child == peer.history.id && after != peer.landmarks.begin()) {
      ancestor.term = std::prev(after)->second.term;
    }
    return Fork{child, ancestor};
  }
  return std::nullopt;
}

std::optional<Verdict> judge_fork(const ForkFacts& f) {
  if (f.sole_voter || (f.kept_quorum && f.has_leader)) return Verdict::kContinued;
  if (f.patience_over || (!f.caught_up && !f.kept_quorum)) return Verdict::kAbandoned;
  return std::nullopt;
}

CallerEvidence judge_caller(const CallerFacts& f) {
  using enum CallerEvidence;
  // This member reads no stream from a peer that it does not know, so that one follows a clone.
  const bool clone_runs = f.unknown && f.attached;
  if (!f.answered) {
    if (!f.unknown) return kNone;
    if (!f.campaigned) return kLater;
    return f.calls_but_never_answers && !clone_runs ? kContinuing : kNone;
  }
  if (!f.unknown && !f.logs_differ && !f.ahead) return kNone;
  if (f.campaigned || clone_runs || f.logs_differ || !f.logs_overlap) return kContinuing;
  return f.ahead ? kAhead : kLater;
}

}  // namespace gatehouse::history
