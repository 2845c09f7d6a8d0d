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

}  // namespace

void ReportedHistory::update(const rpc::Metadata& response, uint64_t now_ms) {
  const uint64_t before = id();
  history_ = etcd::decode_history(rpc::find(response, etcd::kHistoryKey).value_or(""))
                 .value_or(etcd::History());
  if (id() != before) first_seen_ms_ = now_ms;
  disowned_ = rpc::find(response, etcd::kStoppedByKey) == etcd::kSecondFounding;
  if (id() != before || !current_) started_ms_ = now_ms;
  if (id() != before || !current_ || disowned_) active_until_ms_ = 0;
  current_ = true;
  last_seen_ms_ = now_ms;
  const bool led = rpc::find(response, etcd::kHasLeaderKey) == "true";
  active_until_ms_ = led ? UINT64_MAX : std::min(active_until_ms_, now_ms + kElectionGraceMs);
}

Choice choose(const ChoiceFacts& f) {
  if (!f.active) return Choice::kStay;
  if (f.first) return f.contested || f.lone_force ? Choice::kUseNone : Choice::kChange;
  if (f.outvoted_rival) return Choice::kStay;
  if (f.may_yield) return f.both_lead ? Choice::kUseNone : Choice::kStay;
  if (f.founded_anew && !f.replaces_all) return Choice::kStay;
  return f.contested ? Choice::kStay : Choice::kChange;
}

void HistoryChoice::update(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  CHECK(!endpoints.empty());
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
    chosen_ = candidate.history();
    rivals_.clear();
    yield_by_ms_ = UINT64_MAX;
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
      .founded_anew = candidate.history().ancestors.empty() && !precedes,
      .replaces_all = own == 0 && 2 * votes > std::ssize(endpoints),
      .contested = std::ranges::any_of(endpoints,
                                       [&](const ReportedHistory& each) {
                                         return each.id() != candidate.id() &&
                                                standing(endpoints, each, possible) <=
                                                    standing(endpoints, candidate, active);
                                       }),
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
