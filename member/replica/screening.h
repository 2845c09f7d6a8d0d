// Screening: decides whether a peer's message may reach the Raft core.
//
// Raft assumes that no member ever loses what it has stored. These rules keep a member whose data may
// be an old copy from electing or following the wrong leader, and notice when that assumption has
// already been broken.
//
// Pure: time comes in with each call.
#pragma once

#include <cstdint>

#include "member/raft/core.h"
#include "member/replica/participation.h"

namespace gatehouse::replica {

// The receiving member.
struct Standing {
  const raft::Core& core;
  const Participation& participation;
  bool published = false;              // see Progress
  bool may_have_lost_entries = false;  // see PumpHandler
  bool fit_to_lead = true;             // needed only for kTimeoutNow
  uint64_t now_ms = 0;
  uint64_t tick_ms = 0;
};

// The leader that has yet to keep a quorum without this member; see VoteLimits::copy.
struct Probation {
  uint64_t term = 0;
  uint64_t until_ms = 0;
};

enum class Screened : uint8_t {
  kDeliver,
  kIgnore,
  kForked,     // the leader contradicts an entry that is committed here
  kTruncated,  // the leader knows that this member has acknowledged more than its log holds
};

// The first message from a leader of a later term starts its probation.
Screened screen(const raft::Message& message, const Standing& standing, Probation& probation);

// It is the only voter, and may neither campaign nor listen to others.
bool is_held_alone(const raft::Core& core, const Participation& participation, bool published);

inline bool is_vote_request(const raft::Message& message) {
  return message.type == raft::MessageType::kVote || message.type == raft::MessageType::kPreVote;
}

}  // namespace gatehouse::replica
