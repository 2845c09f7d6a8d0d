#include "member/replica/screening.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace gatehouse::replica {
namespace {

// A leader without a quorum steps down within two election timeouts.
constexpr uint64_t kTimeoutsToProveQuorum = 3;

bool is_from_member(const raft::Message& message, const raft::Core& core) {
  return core.tracker().find(message.from) != nullptr;
}

bool ignored_alone(const raft::Message& message, const Standing& s) {
  return is_held_alone(s.core, s.participation, s.published) ||
         (s.participation.alone != Participation::Alone::kLead && s.core.is_sole_voter() &&
          !is_from_member(message, s.core));
}

bool ignored_in_mode(const raft::Message& message, Participation::Mode mode) {
  using enum raft::MessageType;
  switch (mode) {
    case Participation::Mode::kFull:
      return false;
    case Participation::Mode::kAbstain:
      return is_vote_request(message) || message.type == kVoteResponse ||
             message.type == kPreVoteResponse || message.type == kTimeoutNow;
    case Participation::Mode::kStandby:
      // A snapshot is already on the disk, and installing it frees the old database.
      return message.type != kSnapshot;
    case Participation::Mode::kLeave:
      break;
  }
  return true;
}

bool below_vote_floor(const raft::Message& message, const Standing& s) {
  using enum raft::MessageType;
  if (s.published) return false;
  const VoteLimits& limits = s.participation.votes;
  const std::pair floor(limits.floor.term, limits.floor.index);
  const bool unheard = std::ranges::count(limits.unheard, message.from) != 0;
  if (is_vote_request(message)) {
    return unheard || std::pair(message.log_term, message.index) < floor;
  }
  const raft::Log& log = s.core.log();
  return (message.type == kVoteResponse || message.type == kPreVoteResponse) && !message.reject &&
         (unheard || std::pair(log.last_term(), log.last_index()) < floor);
}

// Raft assumes that committed entries agree. They need not if a majority has lost data.
bool proves_fork(const raft::Message& message, const raft::Core& core) {
  if (message.type != raft::MessageType::kAppend || message.term < core.term() ||
      core.role() == raft::Role::kLeader || !is_from_member(message, core)) {
    return false;
  }
  const raft::Log& log = core.log();
  const auto contradicts = [&](uint64_t index, uint64_t term) {
    return index <= log.committed() && term != 0 && log.term(index).value_or(term) != term;
  };
  // A reverted majority can use a term number again. Founders each write their own first term.
  const auto rewrites = [&](const raft::Entry& entry) {
    return entry.term > 1 && entry.index >= log.first_index() &&
           log.matches(entry.index, entry.term) &&
           log.at(entry.index).data.view() != entry.data.view();
  };
  return contradicts(message.index, message.log_term) ||
         std::ranges::any_of(message.entries, [&](const raft::Entry& entry) {
           return contradicts(entry.index, entry.term) || rewrites(entry);
         });
}

// The commit index of a heartbeat never exceeds what its receiver has acknowledged.
bool proves_truncation(const raft::Message& message, const Standing& s) {
  if (message.type != raft::MessageType::kHeartbeat || message.term < s.core.term() ||
      message.commit <= s.core.log().last_index() || !s.may_have_lost_entries) {
    return false;
  }
  // A sole voter has no leader but itself, whatever the members of a former cluster believe.
  return is_from_member(message, s.core) || !s.core.is_sole_voter();
}

bool in_forgotten_term(const raft::Message& message, const Standing& s) {
  using enum raft::MessageType;
  const std::optional<uint64_t>& forgotten = s.participation.votes.forgotten_term;
  // The core rejects a message of a past term, which deposes its sender.
  if (!forgotten || s.published || message.term < s.core.term()) return false;
  if (message.type == kVote || (message.type == kVoteResponse && !message.reject)) {
    return message.term <= *forgotten;
  }
  return (message.type == kAppend || message.type == kHeartbeat || message.type == kSnapshot) &&
         message.term < *forgotten;
}

bool may_be_deposed(const raft::Message& message, const Standing& s, Probation& probation) {
  using enum raft::MessageType;
  const VoteLimits& limits = s.participation.votes;
  if (!limits.copy || s.published || message.term >= limits.floor.term ||
      (message.type != kAppend && message.type != kHeartbeat)) {
    return false;
  }
  if (message.term == s.core.term() && message.from == s.core.leader()) return false;
  if (message.term > probation.term) {
    probation = {message.term,
                 s.now_ms + kTimeoutsToProveQuorum * s.tick_ms * s.core.options().election_ticks};
  }
  return message.term < probation.term || s.now_ms < probation.until_ms;
}

// Only a heartbeat tells an outdated copy from a member that lags. A copy that learned of the leader
// before then would publish its client URLs.
bool precedes_first_heartbeat(const raft::Message& message, const Standing& s) {
  const uint64_t last_index = s.core.log().last_index();
  return message.type == raft::MessageType::kAppend && !s.published &&
         s.core.leader() == raft::kNoNode && last_index != 0 &&
         std::min(message.index, message.commit) > last_index;
}

}  // namespace

Screened screen(const raft::Message& message, const Standing& standing, Probation& probation) {
  if (ignored_in_mode(message, standing.participation.mode) || ignored_alone(message, standing) ||
      below_vote_floor(message, standing)) {
    return Screened::kIgnore;
  }
  if (proves_fork(message, standing.core)) return Screened::kForked;
  if (proves_truncation(message, standing)) return Screened::kTruncated;
  if (in_forgotten_term(message, standing) || may_be_deposed(message, standing, probation) ||
      precedes_first_heartbeat(message, standing) ||
      (message.type == raft::MessageType::kTimeoutNow && !standing.fit_to_lead)) {
    return Screened::kIgnore;
  }
  return Screened::kDeliver;
}

bool is_held_alone(const raft::Core& core, const Participation& participation, bool published) {
  return !published && core.is_sole_voter() &&
         (participation.alone == Participation::Alone::kHold ||
          participation.votes.forgotten_term.has_value());
}

}  // namespace gatehouse::replica
