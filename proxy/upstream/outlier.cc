#include "proxy/upstream/outlier.h"

#include <algorithm>
#include <utility>

#include "etcd/errors.h"

namespace gatehouse::upstream {

Verdict verdict_on(const rpc::CallResult& result, uint64_t took_us) {
  if (result.executed == rpc::Executed::kNo) return Verdict::kNothing;
  // Its code is Unknown, but the cluster is only busy, and the other members are no less so.
  if (etcd::errors::kTooManyRequests.matches(result.status)) return Verdict::kNothing;
  switch (result.status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kInternal:
    case StatusCode::kUnknown:
      return Verdict::kFails;
    case StatusCode::kDeadlineExceeded:
      if (result.executed == rpc::Executed::kYes) return Verdict::kServes;
      return took_us >= Outlier::kPatienceUs ? Verdict::kFails : Verdict::kNothing;
    default:
      return Verdict::kServes;
  }
}

bool Outlier::on_failed(uint64_t now_ms) {
  if (std::exchange(last_failure_ms_, now_ms) == now_ms) return false;
  return ++in_a_row_ % kFailures == 0;
}

uint64_t Outlier::eject(uint64_t now_ms) {
  const bool again = now_ms < back_ms_ + ejection_ms_;
  ejection_ms_ = again ? std::min(2 * ejection_ms_, kLongestEjectionMs) : kFirstEjectionMs;
  back_ms_ = now_ms + ejection_ms_;
  in_a_row_ = 0;
  return ejection_ms_;
}

}  // namespace gatehouse::upstream
