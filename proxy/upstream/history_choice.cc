#include "proxy/upstream/history_choice.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/check.h"
#include "etcd/condition.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"

namespace gatehouse::upstream {
namespace {

template <typename Predicate>
int64_t count_in_history(std::span<const ReportedHistory> endpoints, uint64_t id,
                         Predicate counts) {
  return std::ranges::count_if(
      endpoints, [&](const ReportedHistory& each) { return each.id() == id && counts(each); });
}

// Lower is better. A history has fewer ancestors than its descendants.
template <typename Predicate>
auto standing(std::span<const ReportedHistory> endpoints, const ReportedHistory& of,
              Predicate counts) {
  return std::pair(-count_in_history(endpoints, of.id(), counts), of.history().ancestors.size());
}

std::string identity_text(uint64_t history_id, uint64_t cluster_id) {
  return history_id != 0 ? "history " + etcd::history_id_text(history_id)
                         : "cluster ID " + etcd::history_id_text(cluster_id);
}

// etcdutl records no parent, and etcd reports nothing at all, so this may be a restore of any data.
bool has_unknown_source(const etcd::History& history) {
  using Origin = etcd::History::Origin;
  return (history.origin == Origin::kAdopted || history.origin == Origin::kRestored) &&
         std::ranges::none_of(history.ancestors, &etcd::History::Ancestor::id);
}

// Members that start on empty directories have the former cluster ID, and accept writes a moment
// before they have a history ID.
bool is_founding(const etcd::History& history) {
  return !history.known() && history.origin == etcd::History::Origin::kFounded;
}

}  // namespace

std::string ReportedHistory::describe() const { return identity_text(id(), cluster_id_); }

void ReportedHistory::update(const rpc::Metadata& response, uint64_t now_ms) {
  update(etcd::decode_history(rpc::find(response, etcd::kHistoryKey).value_or(""))
             .value_or(etcd::History()),
         rpc::find(response, etcd::kStoppedByKey) == etcd::kSecondFounding,
         rpc::find(response, etcd::kHasLeaderKey) == "true", now_ms);
}

void ReportedHistory::update(const ReportedHistory& fresh, uint64_t now_ms) {
  update(fresh.history_, fresh.disowned_, fresh.has_leader(), now_ms);
  cluster_id_ = fresh.cluster_id_;
}

void ReportedHistory::update(etcd::History history, bool disowned, bool led, uint64_t now_ms) {
  const uint64_t before = id();
  history_ = std::move(history);
  if (id() != before) first_seen_ms_ = now_ms;
  disowned_ = disowned;
  if (id() != before || !current_) started_ms_ = now_ms;
  if (id() != before || !current_ || disowned_) active_until_ms_ = 0;
  current_ = true;
  last_seen_ms_ = now_ms;
  active_until_ms_ = led ? UINT64_MAX : std::min(active_until_ms_, now_ms + kElectionGraceMs);
}

Choice choose(const ChoiceFacts& f) {
  if (!f.active) return Choice::kStay;
  if (f.first) return f.contested || f.lone_force ? Choice::kUseNone : Choice::kChange;
  if (f.outvoted_rival) return Choice::kStay;
  if (f.may_yield) return f.both_lead ? Choice::kUseNone : Choice::kStay;
  if ((f.unrelated && !f.replaces) || f.contested) return Choice::kStay;
  return f.unrelated && f.guess_has_served ? Choice::kUseNone : Choice::kChange;
}

void HistoryChoice::update(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  CHECK(!endpoints.empty());
  update_by_cluster_id(endpoints);
  std::vector<ReportedHistory> eligible(endpoints.begin(), endpoints.end());
  for (ReportedHistory& each : eligible) {
    // The first history must come from the cluster that is already in use.
    if (!chosen_.known() && etcd::histories_differ(each.cluster_id(), cluster_id_)) each = {};
  }
  update_by_history(eligible, now_ms);
  int64_t own = 0;
  for (const ReportedHistory& each : endpoints) {
    if (!is_own(each)) continue;
    ++own;
    if (cluster_id_ == 0) cluster_id_ = each.cluster_id();
  }
  confirmed_ = confirmed_ || 2 * own > std::ssize(endpoints);
}

void HistoryChoice::forget() {
  HistoryChoice fresh;
  fresh.changes_ = changes_;
  const bool has_choice = chosen_.known() || (cluster_id_ != 0 && cluster_id_ != kUndecided);
  fresh.forgotten_ = has_choice ? describe() : forgotten_;
  *this = std::move(fresh);
}

bool HistoryChoice::excludes(const ReportedHistory& report) const {
  if (uses_no_cluster_ || (chosen_.known() && is_founding(report.history()))) return true;
  if (report.id() != 0 && id() != 0) return report.id() != id();
  return etcd::histories_differ(report.cluster_id(), cluster_id_);
}

std::string HistoryChoice::describe() const {
  return forgotten_.empty() ? identity_text(chosen_.id, cluster_id_) : forgotten_;
}

bool HistoryChoice::is_own(const ReportedHistory& report) const {
  if (report.disowned() || (chosen_.known() && is_founding(report.history()))) return false;
  if (report.id() != 0 && chosen_.known()) return report.id() == chosen_.id;
  return cluster_id_ != 0 && report.cluster_id() == cluster_id_;
}

bool HistoryChoice::is_related(const ReportedHistory& candidate) const {
  const auto in_lineage = [this](uint64_t id) {
    return id == chosen_.id || chosen_.find_ancestor(id) != nullptr;
  };
  const etcd::History& history = candidate.history();
  if (in_lineage(history.id)) return true;
  if (std::ranges::any_of(history.ancestors, in_lineage, &etcd::History::Ancestor::id)) return true;
  // A member may be forced before it has learned its history. A force keeps the cluster ID.
  return history.origin == etcd::History::Origin::kForced && !history.ancestors.empty() &&
         history.ancestors.front().id == 0 && candidate.cluster_id() == cluster_id_;
}

bool HistoryChoice::is_replaced_by(const ReportedHistory& candidate, int64_t votes,
                                   std::span<const ReportedHistory> endpoints) const {
  if (2 * votes <= std::ssize(endpoints)) return false;
  const auto any_own = [&](bool (ReportedHistory::*is)() const) {
    return count_in_history(endpoints, chosen_.id, std::mem_fn(is)) > 0;
  };
  // The proxy may have started while only a reused address or an empty founder was answering.
  if (!confirmed_) {
    return candidate.history().origin != etcd::History::Origin::kFounded ||
           any_own(&ReportedHistory::disowned);
  }
  // As with etcd, only the cluster ID shows that this is a restore of the same cluster.
  return has_unknown_source(candidate.history()) && candidate.cluster_id() == cluster_id_ &&
         !is_rival(candidate.history()) && !any_own(&ReportedHistory::current);
}

// A member that has disowned its history has settled that the guess was wrong.
bool HistoryChoice::guess_has_served(std::span<const ReportedHistory> endpoints) const {
  return served_ && !confirmed_ &&
         count_in_history(endpoints, chosen_.id, std::mem_fn(&ReportedHistory::disowned)) == 0;
}

void HistoryChoice::change_to(const etcd::History& history, uint64_t cluster_id, bool first) {
  const std::string forgotten = std::exchange(forgotten_, {});
  chosen_ = history;
  cluster_id_ = cluster_id;
  if (!first || (!forgotten.empty() && forgotten != describe())) ++changes_;
  confirmed_ = confirmed_ || !first;
  uses_none_ = false;
  rivals_.clear();
  yield_by_ms_ = UINT64_MAX;
}

// Decides only where one side has no history. etcd may hide its leader from the proxy, so every
// reachable member counts as active.
void HistoryChoice::update_by_cluster_id(std::span<const ReportedHistory> endpoints) {
  uses_no_cluster_ = false;
  const auto votes = [&](const ReportedHistory& of) -> int64_t {
    if (!of.current() || of.cluster_id() == 0) return 0;
    return std::ranges::count_if(endpoints, [&](const ReportedHistory& each) {
      return each.current() && each.cluster_id() == of.cluster_id();
    });
  };
  const auto lacks_history = [](const ReportedHistory& each) {
    return each.current() && each.id() == 0;
  };
  if (cluster_id_ == 0 && (chosen_.known() || std::ranges::none_of(endpoints, lacks_history))) {
    return;
  }
  const ReportedHistory& candidate = *std::ranges::max_element(
      endpoints, {},
      [&](const ReportedHistory& each) { return std::pair(votes(each), each.id() == 0); });
  if (chosen_.known() && candidate.id() != 0) return;
  const auto ties = [&](const ReportedHistory& each) {
    return each.cluster_id() != candidate.cluster_id() && votes(each) == votes(candidate);
  };
  const ChoiceFacts facts = {
      .active = votes(candidate) > 0 && candidate.cluster_id() != cluster_id_,
      .first = cluster_id_ == 0 || cluster_id_ == kUndecided,
      .unrelated = true,
      .replaces = is_replaced_by(candidate, votes(candidate), endpoints),
      .contested = std::ranges::any_of(endpoints, ties),
      .guess_has_served = guess_has_served(endpoints),
  };
  const Choice choice = choose(facts);
  if (choice == Choice::kUseNone && facts.first) cluster_id_ = kUndecided;
  uses_no_cluster_ = choice == Choice::kUseNone && !facts.first;
  if (choice == Choice::kChange) change_to({}, candidate.cluster_id(), facts.first);
}

void HistoryChoice::update_by_history(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  const auto active = [&](const ReportedHistory& each) { return each.active(now_ms); };
  const ReportedHistory& candidate =
      *std::ranges::min_element(endpoints, {}, [&](const ReportedHistory& each) {
        return std::pair(standing(endpoints, each, active), each.id() != chosen_.id);
      });
  const ChoiceFacts facts = gather(endpoints, candidate, now_ms);
  const Choice choice = choose(facts);
  // Before the first choice, a doubt lasts until a history is chosen.
  uses_none_ = choice == Choice::kUseNone || (uses_none_ && facts.first && choice == Choice::kStay);
  if (choice == Choice::kChange) {
    change_to(candidate.history(), candidate.cluster_id(), facts.first);
  }
  any_known_ = std::ranges::any_of(endpoints, &ReportedHistory::id);
  note_rivals(endpoints, now_ms);
}

ChoiceFacts HistoryChoice::gather(std::span<const ReportedHistory> endpoints,
                                  const ReportedHistory& candidate, uint64_t now_ms) {
  using Origin = etcd::History::Origin;
  const auto active = [&](const ReportedHistory& each) { return each.active(now_ms); };
  const auto possible = [&](const ReportedHistory& each) { return each.may_be_active(now_ms); };
  const auto answered = [&](const ReportedHistory& each) {
    return each.answered_beside(candidate);
  };
  const auto leads = [&](uint64_t id) {
    return count_in_history(endpoints, id, std::mem_fn(&ReportedHistory::has_leader)) > 0;
  };
  const int64_t votes = count_in_history(endpoints, candidate.id(), active);
  const int64_t own = count_in_history(
      endpoints, chosen_.id, [](const ReportedHistory& each) { return !each.disowned(); });
  const bool precedes = chosen_.find_ancestor(candidate.id()) != nullptr;
  const bool forced_from_it = chosen_.origin == Origin::kForced && precedes && own > 0;
  const bool both_lead = forced_from_it && !is_rival(candidate.history()) && leads(chosen_.id) &&
                         leads(candidate.id());
  yield_by_ms_ = both_lead ? std::min(yield_by_ms_, now_ms + kYieldMs) : UINT64_MAX;
  return {
      .active = votes > 0 && candidate.id() != chosen_.id,
      .first = !chosen_.known(),
      .may_yield = forced_from_it && now_ms < yield_by_ms_,
      .both_lead = both_lead,
      .outvoted_rival = is_rival(candidate.history()) && votes <= own,
      .unrelated = !is_related(candidate),
      .replaces = is_replaced_by(candidate, votes, endpoints),
      .contested = std::ranges::any_of(endpoints,
                                       [&](const ReportedHistory& each) {
                                         return each.id() != candidate.id() &&
                                                standing(endpoints, each, possible) <=
                                                    standing(endpoints, candidate, active);
                                       }),
      .guess_has_served = guess_has_served(endpoints),
      // After a reboot, the proxy may be up before the majority is.
      .lone_force = candidate.history().origin == Origin::kForced && candidate.is_new(now_ms) &&
                    2 * std::ranges::count_if(endpoints, answered) < std::ssize(endpoints),
  };
}

void HistoryChoice::note_rivals(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  const bool has_majority =
      2 * std::ranges::count(endpoints, chosen_.id, &ReportedHistory::id) > std::ssize(endpoints);
  for (const ReportedHistory& other : endpoints) {
    if (other.id() == chosen_.id || !other.active(now_ms) || is_rival(other.history())) continue;
    // Older reports prove nothing: the majority may have been lost before the other was forced.
    const int64_t led = count_in_history(
        endpoints, chosen_.id, [&](const ReportedHistory& each) { return each.led_beside(other); });
    // The endpoints may be only some of the members. An ancestor may still be about to yield.
    const bool precedes = chosen_.find_ancestor(other.id()) != nullptr;
    if (led > 0 && (has_majority || !precedes)) rivals_.push_back(other.id());
  }
}

// A rival that is forced again, as by a leftover flag, lacks the same writes under a new ID.
bool HistoryChoice::is_rival(const etcd::History& history) const {
  return std::ranges::any_of(rivals_, [&](uint64_t rival) {
    return rival == history.id ||
           (history.origin == etcd::History::Origin::kForced &&
            history.find_ancestor(rival) != nullptr && chosen_.find_ancestor(rival) == nullptr);
  });
}

}  // namespace gatehouse::upstream
