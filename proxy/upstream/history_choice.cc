#include "proxy/upstream/history_choice.h"

#include <algorithm>
#include <tuple>

#include "common/base/check.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"

namespace gatehouse::upstream {

void ReportedHistory::update(const rpc::Metadata& response, uint64_t now_ms) {
  const etcd::History history =
      etcd::decode_history(rpc::find(response, etcd::kHistoryKey).value_or(""))
          .value_or(etcd::History());
  if (history.id != id_) active_until_ms_ = 0;
  id_ = history.id;
  start_unix_ms_ = history.start_unix_ms;
  const bool has_leader = rpc::find(response, etcd::kHasLeaderKey) == "true";
  active_until_ms_ =
      has_leader ? UINT64_MAX : std::min(active_until_ms_, now_ms + kElectionGraceMs);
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
  return support(*best) > 0 ? best->id() : current;
}

}  // namespace gatehouse::upstream
