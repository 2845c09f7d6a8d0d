#include "member/api/request_log.h"

#include <chrono>

#include "common/codec/rfc3339.h"
#include "member/replica/slow_log.h"

namespace gatehouse::api {

void RequestLog::write(const rpc::Method& method, uint64_t duration_us) const {
  const std::chrono::microseconds took(duration_us);
  RequestStats stats;
  std::string remote = "No remote client info.";
  if (finishing_ != nullptr) {
    stats = finishing_->stats();
    remote = finishing_->remote();
  }
  LOG_WARN_SLOW(logger_, "request stats",
                {"start time", codec::format_rfc3339<std::chrono::microseconds>(
                                   std::chrono::system_clock::now() - took)},
                {"time spent", took}, {"remote", remote}, {"response type", method.path()},
                {"request count", stats.request_count}, {"request size", stats.request_bytes},
                {"response count", stats.response_count}, {"response size", stats.response_bytes},
                {"request content", stats.content});
}

}  // namespace gatehouse::api
