// What a process without usable data does next: a pure function of what its peers answer.
//
// It must never vote under an ID that has acknowledged entries, because it has forgotten them. So
// it takes an ID only on proof that the ID is unused, and founds a cluster only if every peer is
// blank too: a peer that does not answer may be the one with the data.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "member/membership/history_record.h"
#include "member/membership/members.h"

namespace gatehouse::autopilot {

struct PeerView {
  enum class Kind : uint8_t {
    kSilent,
    kBlank,  // it has no trace of any cluster
    kLost,   // it belongs to a cluster but has no usable data
    kMember,
  };
  std::string url;
  // Founding needs its answer. False for a URL that only --join names.
  bool required = true;
  Kind kind = Kind::kSilent;
  std::string note;  // kSilent: the error; kMember: what its autopilot waits for
  // Of kMember.
  uint64_t cluster_id = 0;
  std::vector<membership::Member> members;  // empty if it does not know them yet
  bool managed = false;                     // it runs the autopilot
  bool empty_log = false;                   // it has joined, but no leader has reached it yet
  bool confirmed = false;                   // a majority has confirmed `members`
  std::optional<membership::HistoryReport> history;

  uint64_t learned_from = 0;  // the ID of the cluster that revealed the URL; 0: the flags name it
};

struct JoinState {
  std::vector<std::string> own_urls;
  bool founder = false;   // named in --initial-cluster, with --initial-cluster-state=new
  bool may_join = false;  // --join
  bool damaged = false;   // it has data, which cannot be used
  uint64_t removed = 0;   // its data is that of this ID, which the cluster has removed
  uint64_t replaces = 0;  // it has already asked to replace this ID
  bool listened = false;  // long enough for running members to have dialed it
  std::vector<PeerView> peers;
  bool was_listed = false;                              // by a peer, in an earlier round
  std::string last_reason = "looking for the cluster";  // for waiting

  // What the flags say.
  std::string name;
  std::string token;
  uint64_t initial_cluster_id = 0;
  bool only_founds = false;  // without the autopilot: it founds or waits, but never joins
  // What the data directory has.
  membership::HistoryReport data;
  bool intact = false;  // it is only out of date
};

struct JoinStep {
  enum class Kind : uint8_t {
    kWait,
    kGiveUp,
    kFound,     // start the cluster of --initial-cluster
    kReplace,   // ask the cluster to replace `member`
    kApply,     // ask the cluster to add a member
    kAdopt,     // start as `member`
    kKeepData,  // wait, because the data may not be replaced by that of `source`
  };
  Kind kind = Kind::kWait;
  std::string reason;  // kWait, kGiveUp: what is wrong and what to do
  // These point into the state.
  const PeerView* source = nullptr;
  const membership::Member* member = nullptr;
};

// Removes the peers that only a foreign cluster has revealed, so that it cannot block a founding.
void drop_strangers(JoinState& state);

JoinStep next_step(const JoinState& state);

// Whether the step founds a cluster, or gives a vote to founders that have never had a majority.
bool helps_to_found(const JoinState& state, const JoinStep& step);

}  // namespace gatehouse::autopilot
