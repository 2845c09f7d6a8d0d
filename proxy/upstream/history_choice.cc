#include "proxy/upstream/history_choice.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "common/base/check.h"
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

}  // namespace

void ReportedHistory::update(const rpc::Metadata& response, uint64_t now_ms) {
  const etcd::History history =
      etcd::decode_history(rpc::find(response, etcd::kHistoryKey).value_or(""))
          .value_or(etcd::History());
  if (history.id != id_) first_seen_ms_ = now_ms;
  if (history.id != id_ || !current_) active_until_ms_ = 0;
  current_ = true;
  last_seen_ms_ = now_ms;
  id_ = history.id;
  start_unix_ms_ = history.start_unix_ms;
  forced_ = history.origin == etcd::History::Origin::kForced;
  const bool led = rpc::find(response, etcd::kHasLeaderKey) == "true";
  active_until_ms_ = led ? UINT64_MAX : std::min(active_until_ms_, now_ms + kElectionGraceMs);
}

void HistoryChoice::update(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  CHECK(!endpoints.empty());
  const auto active = [&](const ReportedHistory& each) { return each.active(now_ms); };
  const auto possible = [&](const ReportedHistory& each) { return each.may_be_active(now_ms); };
  // Lower is better.
  const auto order = [&](const ReportedHistory& history, const auto& counts) {
    return std::tuple(-count_in_history(endpoints, history.id(), counts), history.start_unix_ms(),
                      history.id());
  };
  const ReportedHistory& best = *std::ranges::min_element(
      endpoints, {}, [&](const ReportedHistory& each) { return order(each, active); });
  const int64_t needed =
      is_rival(best.id()) ? std::ranges::count(endpoints, id_, &ReportedHistory::id) + 1 : 1;
  const bool yields = expect_to_yield(endpoints, best, now_ms);
  if (best.id() != id_ && !yields && count_in_history(endpoints, best.id(), active) >= needed) {
    const bool contested = std::ranges::any_of(endpoints, [&](const ReportedHistory& each) {
      return each.id() != best.id() && order(each, possible) < order(best, active);
    });
    // After a reboot, the proxy may be up before the majority is.
    const bool premature =
        (id_ == 0 || id_ == kUndecided) && best.forced() && best.is_new(now_ms) &&
        2 * std::ranges::count_if(endpoints, &ReportedHistory::current) < std::ssize(endpoints);
    if (!contested && !premature) {
      id_ = best.id();
      rivals_.clear();
      yield_by_ms_ = UINT64_MAX;
    } else if (id_ == 0) {
      id_ = kUndecided;
    }
  }
  note_rivals(endpoints, now_ms);
}

void HistoryChoice::note_rivals(std::span<const ReportedHistory> endpoints, uint64_t now_ms) {
  for (const ReportedHistory& other : endpoints) {
    if (other.id() == id_ || !other.active(now_ms) || is_rival(other.id())) continue;
    // Older reports prove nothing: the majority may have been lost before the other was forced.
    const int64_t led = count_in_history(
        endpoints, id_, [&](const ReportedHistory& each) { return each.led_beside(other); });
    if (2 * led > std::ssize(endpoints)) rivals_.push_back(other.id());
  }
}

bool HistoryChoice::expect_to_yield(std::span<const ReportedHistory> endpoints,
                                    const ReportedHistory& other, uint64_t now_ms) {
  const auto own = std::ranges::find(endpoints, id_, &ReportedHistory::id);
  const bool replaced =
      own != endpoints.end() && own->forced() && other.start_unix_ms() < own->start_unix_ms();
  const auto led = [&](uint64_t id) {
    return count_in_history(endpoints, id, std::mem_fn(&ReportedHistory::has_leader)) > 0;
  };
  const bool split = replaced && !is_rival(other.id()) && led(id_) && led(other.id());
  yield_by_ms_ = split ? std::min(yield_by_ms_, now_ms + kYieldMs) : UINT64_MAX;
  return replaced && now_ms < yield_by_ms_;
}

bool HistoryChoice::is_rival(uint64_t id) const { return std::ranges::count(rivals_, id) > 0; }

}  // namespace gatehouse::upstream
