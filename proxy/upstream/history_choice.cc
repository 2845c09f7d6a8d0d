#include "proxy/upstream/history_choice.h"

#include <algorithm>
#include <tuple>

#include "common/base/check.h"

namespace gatehouse::upstream {

void ReportedHistory::update(const MemberStatus& status, uint64_t now_ms) {
  if (status.history_id != id_) active_until_ms_ = 0;
  id_ = status.history_id;
  start_unix_ms_ = status.history_start_unix_ms;
  active_until_ms_ =
      status.leader != 0 ? UINT64_MAX : std::min(active_until_ms_, now_ms + kElectionGraceMs);
}

uint64_t choose_history(std::span<const ReportedHistory> endpoints, uint64_t current,
                        uint64_t now_ms) {
  CHECK(!endpoints.empty());
  const auto support = [&](const ReportedHistory& history) {
    return std::ranges::count_if(endpoints, [&](const ReportedHistory& each) {
      return each.id() == history.id() && each.active(now_ms);
    });
  };
  const auto best = std::ranges::min_element(endpoints, {}, [&](const ReportedHistory& each) {
    return std::tuple(-support(each), each.start_unix_ms(), each.id());
  });
  if (support(*best) > 0) return best->id();
  return std::ranges::count(endpoints, current, &ReportedHistory::id) > 0 ? current : 0;
}

}  // namespace gatehouse::upstream
