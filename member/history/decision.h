// Whether a member may serve its data: pure functions from facts to a decision. survey.h gathers
// the facts, and participant.h carries the decision out. docs/design/rules.md has the same table.
//
// No fact is a time of day. The set of rows is closed: a state that they do not settle must stop,
// keep its data and say why.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "member/membership/history_record.h"
#include "member/replica/participation.h"

namespace gatehouse::history {

// What the callers of a sole voter show about its data, from harmless to certain. Nothing commits
// without a sole voter, so a caller of the same history that it has never added, or that has an
// entry which it lacks, proves that its ID has run on other data.
enum class CallerEvidence : uint8_t {
  kNone,
  kLater,       // a caller joined after this data was copied
  kAhead,       // it has applied entries that this log lacks, and this log has no others
  kContinuing,  // both sides may have writes of their own
};

struct Facts {
  bool contradicted = false;  // the leader, or a majority, lacks an entry that is committed here
  bool former_cluster_calls = false;  // see is_second_founding()
  CallerEvidence callers = CallerEvidence::kNone;
  bool abandoned = false;  // see judge_fork()
  bool disk_low = false;   // and the other voters can commit without this member
  bool has_leader = false;
  bool peer_conflicts = false;  // a peer has data of another history

  bool founding = false;  // it has no history ID yet, by which it could refuse a former peer

  // The others apply with --autopilot, until the member has caught up after its start.
  bool may_be_old_copy = false;    // of a sole voter
  bool listening = false;          // for callers
  bool surveyed = true;            // the voters have been asked for their logs
  bool copy = false;               // known or assumed, and not accepted by the operator
  bool conclusive = true;          // the voters that answered have every acknowledged write
  bool newest_cannot_win = false;  // a majority has answered, but has long had no leader
  bool assumed_alone = false;      // a sole voter with --autopilot-assume-copy
  replica::VoteLimits votes;       // from their answers; the floor is the most recent log
};

// In order of precedence.
enum class Row : uint8_t {
  kLostWrites,
  kSecondFounding,
  kSupersededCopy,
  kOutdatedCopy,  // the member ends, and the autopilot replaces it
  kAbandoned,
  kStandby,
  kOtherHistory,
  kPredatesPeer,
  kUnconfirmedCopy,
  kServing,
};

struct Decision {
  Row row = Row::kServing;
  replica::Participation participation;
};

Decision decide(const Facts& facts);

// ---- Facts that take some reasoning.

// `callers` have other histories than this member, which has founded its cluster alone. True if
// they are a quorum without it. This covers a cluster that could not call before the founding.
bool is_second_founding(std::span<const membership::HistoryReport> callers);

// A *fork* is a history that a peer has forced from this one.
struct Fork {
  uint64_t id = 0;  // of its first force; a leftover flag forces again at each start
  etcd::History::Ancestor left_at;
};
std::optional<Fork> find_fork(const membership::HistoryRecord& peer, uint64_t own_history);

enum class Verdict : uint8_t {
  kAbandoned,  // the fork replaces this history
  kContinued,  // this history continues beside the fork
};
struct ForkFacts {
  bool kept_quorum = false;  // since before the forced member left, without a long gap
  bool has_leader = false;
  bool sole_voter = false;
  bool caught_up = false;
  bool patience_over = false;  // for an election, or for the verdict of a peer
};
// Nothing while the member waits for more evidence.
std::optional<Verdict> judge_fork(const ForkFacts& facts);

struct CallerFacts {
  bool unknown = false;     // this member has never added it
  bool campaigned = false;  // this member has, since it started
  bool attached = false;    // the caller reads a stream from a member with this ID
  bool answered = false;
  bool calls_but_never_answers = false;
  bool logs_differ = false;
  bool logs_overlap = false;
  bool ahead = false;
};
CallerEvidence judge_caller(const CallerFacts& facts);

}  // namespace gatehouse::history
