// What a member with a damaged database does, given the state of the other voters. Pure.
//
// Its log is intact, so it keeps voting: the quorum may depend on it, and it may have the only copy
// of recent writes. It leaves only when the cluster is known to continue without it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace gatehouse::integrity {

struct Voter {
  uint64_t id = 0;
  bool damaged = false;
  uint64_t leader = 0;          // that it follows
  bool needs_snapshot = false;  // which no damaged member can send
  bool leaving = false;         // it has announced that it will stop voting
};

struct Situation {
  uint64_t self = 0;
  size_t voters = 0;          // in the configuration
  std::vector<Voter> others;  // the other voters that respond and whose disks are not stalled
  bool stuck = false;         // this member cannot apply or commit any more
};

// Whether to serve its intact keys, because clients have no better member to go to.
bool should_serve(const Situation& situation);
// Whether it can stop voting in order to be replaced. The others may decide the same at the same
// time, so a member first announces it, and leaves only if a later survey confirms the decision.
bool can_leave(const Situation& situation);

}  // namespace gatehouse::integrity
