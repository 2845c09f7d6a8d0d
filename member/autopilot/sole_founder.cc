#include "member/autopilot/sole_founder.h"

#include <algorithm>
#include <string>

#include "member/autopilot/join_identity.h"

namespace gatehouse::autopilot {
namespace {

// An entry with another name, in another cluster, belongs to a previous user of the address.
const membership::Member* founder_entry(const JoinState& state, const PeerView& caller) {
  const membership::Member* const by_url = own_entry(state, caller);
  for (const membership::Member& each : caller.members) {
    if (&each != by_url && !state.called_as.contains(each.id)) continue;
    if (!each.started() || each.name == state.name || caller.cluster_id == state.initial_cluster_id)
      return &each;
  }
  return nullptr;
}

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
          : "run `gatehousectl member remove " + schema::id_text(entry.id) + "` on that cluster";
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

JoinStep next_step_of_sole_founder(const JoinState& state) {
  using enum JoinStep::Kind;
  for (const PeerView& caller : state.peers) {
    if (const membership::Member* entry = founder_entry(state, caller)) {
      return {
          kWait,
          founder_refusal(caller.url + " lists it in cluster " + schema::id_text(caller.cluster_id),
                          founder_rejoin_steps(state, caller, *entry)),
          &caller, entry};
    }
  }
  const std::string replace = "follow docs/recovery.md#replace-a-member";
  for (const PeerView& caller : state.peers) {
    const bool has_list = std::ranges::any_of(state.peers, [&caller](const PeerView& each) {
      return each.cluster_id == caller.learned_from && !each.members.empty();
    });
    if (has_list) continue;
    return {kWait, founder_refusal(caller.url + " has called it, and gives no member list" +
                                       (caller.note.empty() ? "" : ": " + caller.note),
                                   replace)};
  }
  // `member remove` is the first step of a replacement, and must not start an empty cluster.
  if (state.was_listed)
    return {kWait, founder_refusal("a cluster listed it when it started", replace)};
  if (!state.listened) return {kWait, "looking for the cluster"};
  return {kFound, ""};
}

}  // namespace gatehouse::autopilot
