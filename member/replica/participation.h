// Participation: how far a member takes part in Raft. member/history decides it; the pump obeys.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "member/raft/log.h"

namespace gatehouse::replica {

// Restrictions on a member that may have lost entries. They end with Progress::published.
struct VoteLimits {
  // It helps to elect no candidate whose log ends before this.
  raft::LogPosition floor;
  // It may have forgotten a later term, so it follows a leader of a term before the floor's only
  // once that leader has kept a quorum without it.
  bool copy = false;
  // It neither votes for these members nor counts their votes.
  std::vector<raft::NodeId> unheard;
  // Set if no timeout may lift the limits: the latest term in which it may have cast a forgotten
  // vote. It follows no leader of an earlier term, votes only in later ones, and never leads alone.
  std::optional<uint64_t> forgotten_term;
};

struct Participation {
  enum class Mode : uint8_t {
    kFull,
    kAbstain,  // unless it is the only voter, it neither leads nor takes part in elections
    kStandby,  // it behaves as if it were partitioned, so that its files stop growing
    kLeave,    // it gives up leadership and ignores all messages; this is final
  };
  // Applies whenever the member is the only voter.
  enum class Alone : uint8_t {
    kLead,
    kIgnoreStrangers,
    kHold,  // it ignores all senders and does not campaign
  };

  Mode mode = Mode::kFull;
  Alone alone = Alone::kLead;
  VoteLimits votes;
};

}  // namespace gatehouse::replica
