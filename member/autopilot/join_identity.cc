#include "member/autopilot/join_identity.h"

#include <algorithm>
#include <set>

#include "member/autopilot/policy.h"
#include "member/membership/ids.h"

namespace gatehouse::autopilot {
namespace {

bool shares_history(const JoinState& state, const PeerView& peer) {
  if (!peer.history) return false;
  const membership::HistoryRecord& own = state.data.record;
  const membership::HistoryRecord& theirs = peer.history->record;
  if (own.history.known() && theirs.history.known()) return own.history.id == theirs.history.id;
  return std::ranges::any_of(theirs.directories,
                             [&](const auto& each) { return each.second == own.directory; });
}

bool has_token(const PeerView& peer, const std::string& token) {
  if (peer.history && peer.history->record.token == membership::hash_token(token)) return true;
  return std::ranges::any_of(peer.members, [&](const membership::Member& each) {
    return each.id == membership::member_id(each.peer_urls, token);
  });
}

}  // namespace

const membership::Member* own_entry(const JoinState& state, const PeerView& peer) {
  for (const membership::Member& member : peer.members) {
    if (has_any_url(member, state.own_urls)) return &member;
  }
  return nullptr;
}

std::vector<std::string> possible_aliases(const JoinState& state) {
  constexpr size_t kMaxAliases = 64;  // bounds the lookups, whatever peers claim
  std::set<std::string> urls;
  for (const PeerView& peer : state.peers) {
    if (own_entry(state, peer) != nullptr) continue;
    for (const membership::Member& member : peer.members) {
      if (!member.name.empty() && member.name != state.name) continue;
      for (const std::string& url : member.peer_urls) {
        if (urls.size() < kMaxAliases) urls.insert(url);
      }
    }
  }
  return {urls.begin(), urls.end()};
}

JoinState with_aliases(JoinState state, const std::vector<std::string>& aliases) {
  state.own_urls.insert(state.own_urls.end(), aliases.begin(), aliases.end());
  std::erase_if(state.peers, [&aliases](const PeerView& peer) {
    return std::ranges::count(aliases, peer.url) > 0;
  });
  return state;
}

bool is_foreign_cluster(const JoinState& state, uint64_t cluster_id) {
  if (cluster_id == state.initial_cluster_id) return false;
  bool listed = false;
  bool configured = false;
  bool same_name = false;
  bool same_token = false;
  bool reports_token = false;
  bool expected = false;
  bool founded = true;
  for (const PeerView& peer : state.peers) {
    if (peer.kind != PeerView::Kind::kMember || peer.cluster_id != cluster_id) continue;
    if (shares_history(state, peer)) return false;
    const membership::Member* entry = own_entry(state, peer);
    listed = listed || !peer.members.empty();
    configured = configured || peer.learned_from == 0;
    same_name =
        same_name || (entry != nullptr && (entry->name.empty() || entry->name == state.name));
    same_token = same_token || has_token(peer, state.token);
    reports_token = reports_token || peer.history.has_value();
    founded = founded && (!peer.history ||
                          peer.history->record.history.origin == etcd::History::Origin::kFounded);
    expected = expected || (entry != nullptr && !state.founder && !state.may_join);
  }
  // Without a list nothing is decided yet, and a rejoin in progress has passed this check.
  if (!listed || state.replaces != 0) return false;
  // As in etcd, the token does not matter with --initial-cluster-state=existing.
  if (configured && expected) return false;
  // A restore has its own token, and often leaves the founder's flags as they were. A matching name
  // is reason enough to wait, but not to join.
  if (state.only_founds && !configured && same_name && !founded) return false;
  const bool token_matters =
      membership::hash_token(state.token) != 0 || (!configured && !state.may_join);
  return (token_matters && reports_token && !same_token) || (!configured && !same_name);
}

bool may_replace_data(const JoinState& state, const PeerView& source) {
  if (state.data.record.blank && !state.data.record.history.known()) return true;
  if (source.history && membership::in_conflict(state.data, *source.history)) return false;
  return !state.intact || state.replaces != 0 ||
         std::ranges::any_of(state.peers, [&](const PeerView& peer) {
           return peer.confirmed && shares_history(state, peer);
         });
}

bool was_replaced(const JoinState& state) {
  return std::ranges::any_of(state.peers, [&](const PeerView& peer) {
    return peer.history && std::ranges::count(peer.history->record.replaced, state.removed) > 0;
  });
}

}  // namespace gatehouse::autopilot
