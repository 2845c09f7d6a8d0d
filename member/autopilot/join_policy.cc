#include "member/autopilot/join_policy.h"

#include <algorithm>

#include "common/base/hex.h"
#include "member/autopilot/founder_refusal.h"
#include "member/autopilot/join_identity.h"
#include "member/autopilot/policy.h"

namespace gatehouse::autopilot {

namespace {

using Step = JoinStep::Kind;

// A member publishes its client URLs when it first runs.
bool is_unused(const JoinState& state, const membership::Member& entry) {
  if (!entry.client_urls.empty() || entry.id == state.replaces) return false;
  return !state.damaged || state.replaces != 0;  // or else the damaged data may be this ID's
}

// A cluster may need this member to reach a majority, and etcd confirms no list. The ID is unused
// if no list says otherwise and the voters without a list cannot be hiding a majority.
bool unused_by_all_accounts(const JoinState& state, const PeerView& source,
                            const membership::Member& entry) {
  for (const PeerView& peer : state.peers) {
    if (peer.kind == PeerView::Kind::kLost) return false;
    if (peer.members.empty()) continue;
    const membership::Member* theirs = own_entry(state, peer);
    if (theirs == nullptr || theirs->id != entry.id || !is_unused(state, *theirs)) return false;
  }
  size_t all = 0;
  size_t witnesses = 0;
  bool all_answer = true;
  for (const membership::Member& voter : source.members) {
    if (voter.is_learner) continue;
    ++all;
    if (voter.id == entry.id) continue;
    const auto answer = std::ranges::find_if(state.peers, [&](const PeerView& peer) {
      return (peer.kind == PeerView::Kind::kBlank || peer.empty_log || !peer.members.empty()) &&
             has_any_url(voter, {peer.url});
    });
    if (answer == state.peers.end()) {
      all_answer = false;
    } else if (!answer->members.empty()) {
      ++witnesses;
    }
  }
  return all_answer || all - witnesses <= all / 2;
}

JoinStep with_majority(const JoinState& state, const PeerView& source) {
  if (const membership::Member* entry = own_entry(state, source)) {
    if (entry->id == state.removed) return {Step::kGiveUp, "this member was removed"};
    return {is_unused(state, *entry) ? Step::kAdopt : Step::kReplace, "", &source, entry};
  }
  if (state.replaces != 0 || was_replaced(state) ||
      (state.may_join && !state.damaged && state.removed == 0)) {
    return {Step::kApply, "", &source};
  }
  return {Step::kGiveUp, "cluster " + to_hex(source.cluster_id) +
                             " has no member with the peer URL " + state.own_urls.front() +
                             ": it was removed or never added. To add it, start it with an empty "
                             "data directory and --join=" +
                             source.url};
}

JoinStep without_majority(const JoinState& state) {
  bool managed = false;
  for (const PeerView& peer : state.peers) {
    managed = managed || peer.managed;
    const membership::Member* entry = own_entry(state, peer);
    if (entry != nullptr && unused_by_all_accounts(state, peer, *entry)) {
      return {Step::kAdopt, "", &peer, entry};
    }
  }
  if (!managed) {
    return {Step::kWait,
            "no running member has --autopilot. Enable it on one, or run `gatehousectl member "
            "remove` for this member's former ID, if any, and `member add`, and start it with an "
            "empty data directory"};
  }
  return {Step::kWait,
          "the cluster has no majority, so nothing is changed. Start the members that are down. "
          "After a restore, restore this member too. If a majority has lost its data, restore a "
          "backup or a survivor's snapshot with --bump-revision and --mark-compacted. If you can "
          "restart all clients, you can instead restart the member with the highest revision once "
          "with --force-new-cluster, and the others with empty data directories and --join"};
}

JoinStep without_cluster(const JoinState& state) {
  const bool may_found = state.founder && !state.damaged && state.replaces == 0;
  std::string missing;
  for (const PeerView& peer : state.peers) {
    if (peer.kind == PeerView::Kind::kBlank) continue;
    const bool silent = peer.kind == PeerView::Kind::kSilent;
    if (silent && may_found && !peer.required) continue;
    missing += "; " + peer.url + ": " + (silent ? peer.note : "has lost its data");
  }
  if (!state.listened) return {Step::kWait, "looking for the cluster"};
  if (may_found && missing.empty()) return {Step::kFound, ""};
  if (state.peers.empty()) {
    return {Step::kGiveUp, "no other member is known. Name one with --join, or restore a backup"};
  }
  if (may_found) {
    return {Step::kWait,
            "a new cluster starts only when all initial members are running and empty, because a "
            "missing one may have data. Start them all, or start once without --autopilot and "
            "--join if the cluster is really new" +
                missing};
  }
  return {
      Step::kWait,
      "no member with data answers. Start one, mount the volumes and restart, or restore a backup" +
          missing};
}

// A member exits only on a peer's word that an operator has removed it.
JoinStep removed_without_majority(const JoinState& state) {
  const bool gone = std::ranges::any_of(state.peers, [&](const PeerView& peer) {
    return !peer.members.empty() && (!peer.managed || own_entry(state, peer) == nullptr);
  });
  if (gone && state.listened && !was_replaced(state))
    return {Step::kGiveUp, "this member was removed"};
  return {Step::kWait,
          "this member's ID was removed, and no majority answers to say whether it should rejoin. "
          "Start the other members, or stop this one"};
}

bool histories_conflict(const PeerView& a, const PeerView& b) {
  return a.history && b.history && membership::in_conflict(*a.history, *b.history);
}

// Whether the cluster of `peer` kept serving after `forced` had left it with --force-new-cluster.
bool has_outlived(const PeerView& peer, const PeerView& forced) {
  if (!peer.history || !forced.history) return false;
  const etcd::History& theirs = forced.history->record.history;
  return std::ranges::any_of(peer.history->continued_beside, [&theirs](uint64_t fork) {
    return fork == theirs.id || theirs.find_ancestor(fork) != nullptr;
  });
}

JoinStep await_choice_of_history(const PeerView& a, const PeerView& b) {
  const auto summary = [](const membership::HistoryReport& report) {
    return etcd::history_id_text(report.record.history.id) + " (revision " +
           std::to_string(report.revision) + ", " + std::to_string(report.keys) + " keys)";
  };
  return {Step::kWait, a.url + " and " + b.url + " have different histories: " +
                           summary(*a.history) + " and " + summary(*b.history) +
                           ". Stop the cluster that has the wrong data. If both are wanted, remove "
                           "each one's peer URLs from the other's members and flags"};
}

JoinStep choose_step(const JoinState& state) {
  const PeerView* best = nullptr;
  for (const PeerView& peer : state.peers) {
    if (peer.kind != PeerView::Kind::kMember) continue;
    if (is_foreign_cluster(state, peer.cluster_id)) {
      return {Step::kWait, peer.url + " belongs to cluster " + to_hex(peer.cluster_id) +
                               ", which has another token. Check --initial-cluster-token, "
                               "--initial-cluster and --join"};
    }
    if (best != nullptr && best->cluster_id != peer.cluster_id) {
      return {Step::kWait, best->url + " and " + peer.url +
                               " belong to different clusters. Check --initial-cluster and --join"};
    }
    if (best != nullptr && best->confirmed && peer.confirmed && histories_conflict(*best, peer)) {
      return await_choice_of_history(*best, peer);
    }
    if (best == nullptr || peer.confirmed) best = &peer;
  }
  if (best != nullptr && best->confirmed) {
    JoinStep step = with_majority(state, *best);
    // Even without a leader, a side may have the right data if it has outlived a force or still
    // lists this member.
    for (const PeerView& peer : state.peers) {
      if (!histories_conflict(*best, peer)) continue;
      if (has_outlived(peer, *best) ||
          (step.kind == Step::kGiveUp && own_entry(state, peer) != nullptr)) {
        return await_choice_of_history(*best, peer);
      }
    }
    return step;
  }
  if (state.removed != 0 && state.replaces == 0) return removed_without_majority(state);
  return best != nullptr ? without_majority(state) : without_cluster(state);
}

}  // namespace

void drop_strangers(JoinState& state) {
  const JoinState all = state;
  std::erase_if(state.peers, [&all](const PeerView& peer) {
    return peer.learned_from != 0 &&
           is_foreign_cluster(all, peer.cluster_id != 0 ? peer.cluster_id : peer.learned_from);
  });
}

JoinStep next_step(const JoinState& state) {
  JoinStep step = choose_step(state);
  if (state.only_founds && step.kind != Step::kFound && !state.peers.empty()) {
    return {Step::kWait, explain_refused_founding(state)};
  }
  // `member remove` is the first step of a replacement, and must not start an empty cluster.
  if (state.only_founds && step.kind == Step::kFound && state.was_listed) {
    return {Step::kWait, state.last_reason};
  }
  if (step.source != nullptr && !may_replace_data(state, *step.source)) step.kind = Step::kKeepData;
  return step;
}

bool helps_to_found(const JoinState& state, const JoinStep& step) {
  if (step.kind != Step::kAdopt) return step.kind == Step::kFound;
  const auto has_run = [](const PeerView& peer) {
    return peer.kind == PeerView::Kind::kMember &&
           (peer.confirmed || !peer.history || !peer.history->record.blank);
  };
  return state.founder && std::ranges::none_of(state.peers, has_run);
}

}  // namespace gatehouse::autopilot
