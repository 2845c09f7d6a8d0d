// The autopilot's policy: a pure function from the state of the cluster to the next action.
//
// A repair is a sequence of such actions that each follow from the state, so any member can
// continue it after a crash or an election:
//
//   lost data:    count -> remove -> add-learner -> promote
//   corruption:   count -> replace -> remove -> clear-corrupt -> add-learner -> promote
//   NOSPACE:      compact -> defragment (each member) -> clear-nospace
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "member/autopilot/control.h"
#include "member/membership/members.h"
#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

inline constexpr uint64_t kMiB = uint64_t{1} << 20;

struct StoreHash {
  int64_t revision = 0;
  int64_t compacted = 0;
  uint32_t hash = 0;
  friend bool operator==(const StoreHash&, const StoreHash&) = default;
};

struct MemberState {
  membership::Member member;
  bool connected = false;  // by the Raft transport
  bool unmanaged = false;  // it answers, but is etcd or runs without --autopilot
  std::optional<autopilotpb::MemberReport> report;
  std::optional<StoreHash> hash;
};

struct ClusterState {
  uint64_t self = 0;
  uint64_t unix_ms = 0;
  Control control;      // merged from all reports
  uint64_t leader = 0;  // 0 unless a majority has just confirmed it
  // The commit index of the previous survey. A member that has applied it has caught up.
  uint64_t settled_index = 0;
  std::vector<MemberState> members;  // by ID
  std::vector<autopilotpb::Candidate> candidates;
  size_t max_learners = 1;
  uint64_t catchup_entries = 0;   // a member that lags by more may need a snapshot
  std::vector<uint64_t> nospace;  // the member IDs of the alarms
  std::vector<uint64_t> corrupt;
  // MemberState::hash was collected, and no key has changed since settled_index.
  bool hashed = false;
  // The revision that --auto-compaction-retention allows compacting to; 0: nothing new, or the
  // last compaction was too recent.
  int64_t compactable = 0;
};

struct Action {
  enum class Kind : uint8_t {
    kNone,
    kWait,  // a repair is needed but impossible; the reason says what to do
    kCompareHashes,
    kCountReplacement,
    kStopReplacing,
    kReplace,
    kRemove,
    kAddLearner,
    kPromote,
    kCompact,
    kDefragment,
    kRaiseNoSpace,  // decided by each member's Standby
    kClearNoSpace,
    kClearCorrupt,
  };
  Kind kind = Kind::kNone;
  uint64_t member = 0;
  std::string reason;
  size_t candidate = 0;  // kAddLearner: an index into ClusterState::candidates
};

// As in logs and metrics: "add-learner".
std::string_view action_name(Action::Kind kind);

Action decide(const ClusterState& state);

// Why ClusterState::self, a voter with a damaged database, would get no successor if it gave up its
// vote, with the remedy; or empty. Needs no report but its own.
std::string obstacle_to_rejoin(const ClusterState& state);

// Whether a majority of the voters has reported a stored memory that includes `control`.
bool majority_stores(const ClusterState& state, const Control& control);

// What ClusterState::self should do about its disk.
enum class SpaceRole : uint8_t { kNormal, kStandby, kRefuseWrites };
SpaceRole space_role(const ClusterState& state);
// It is working and can take more writes, as far as is known.
bool has_room(const MemberState& each);

// The member that executes actions: the leader if it runs the autopilot, otherwise the healthy
// voter with the lowest ID that does. Null if there is none.
const MemberState* coordinator(const ClusterState& state);

// etcd's member record has no spare field, so a learner that is to be promoted is marked in its ID:
// the upper half is a checksum of the lower. Any other ID matches with probability 2^-32.
uint64_t promotable_id(uint64_t random);
bool is_promotable(uint64_t id);

// Its name, or its ID if it has never started.
std::string display_name(const membership::Member& member);
bool has_any_url(const membership::Member& member, const std::vector<std::string>& urls);
std::vector<std::string> urls_of(const autopilotpb::Candidate& candidate);

}  // namespace gatehouse::autopilot
