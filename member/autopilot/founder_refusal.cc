#include "member/autopilot/founder_refusal.h"

#include <algorithm>
#include <string>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "member/autopilot/join_identity.h"

namespace gatehouse::autopilot {
namespace {

std::string founder_rejoin_steps(const JoinState& state, const PeerView& caller,
                                 const membership::Member& entry) {
  if (!entry.started()) return "restart this member with the settings that `member add` printed";
  // The other voter of two has no quorum, and cannot remove a member.
  const auto votes = [&entry](const membership::Member& each) {
    return !each.is_learner && each.id != entry.id;
  };
  const auto voters = std::ranges::count_if(caller.members, votes);
  if (voters == 0) return "stop this member and follow docs/recovery.md#lost-majority";
  const std::string removal =
      voters == 1 && !entry.is_learner
          ? "restart " + std::ranges::find_if(caller.members, votes)->name +
                " once with --force-new-cluster"
          : "run `gatehousectl member remove " + to_hex(entry.id) + "` on that cluster";
  return "stop this member, " + removal + ", run `gatehousectl member add " + state.name +
         " --peer-urls=" + state.own_urls.front() +
         "` there, and start this member with the settings that this prints";
}

std::string founder_refusal(const std::string& evidence, const std::string& steps) {
  return "this member has no data, and does not found a cluster because " + evidence +
         ". If a volume is missing or --data-dir is wrong, correct it and restart this member. "
         "To join that cluster without the data, " +
         steps +
         ". To found a new cluster, remove this address from that one with `gatehousectl member "
         "remove` and restart this member. If nobody needs that cluster, you can instead stop that "
         "cluster's members and restart this member";
}

}  // namespace

std::string explain_refused_founding(const JoinState& state) {
  CHECK(!state.peers.empty());
  for (const PeerView& peer : state.peers) {
    if (const membership::Member* entry = own_entry(state, peer)) {
      return founder_refusal(peer.url + " lists it in cluster " + to_hex(peer.cluster_id),
                             founder_rejoin_steps(state, peer, *entry));
    }
  }
  const std::string replace = "follow docs/recovery.md#replace-a-member";
  for (const PeerView& peer : state.peers) {
    if (peer.members.empty()) continue;
    return founder_refusal(peer.url + " belongs to cluster " + to_hex(peer.cluster_id) +
                               ", which was founded with the same flags",
                           replace);
  }
  const PeerView& peer = state.peers.front();
  return founder_refusal("the cluster of " + peer.url + " has called it, and gives no member list" +
                             (peer.note.empty() ? "" : ": " + peer.note),
                         replace);
}

}  // namespace gatehouse::autopilot
