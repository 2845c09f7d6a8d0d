#include "member/replica/apply_times.h"

#include "common/codec/varint.h"
#include "member/apply/describe.h"
#include "member/replica/slow_log.h"

namespace gatehouse::replica {

void log_slow_apply(const log::Logger& logger, std::chrono::nanoseconds took,
                    std::chrono::nanoseconds expected, std::string_view prefix,
                    const std::string& request, const std::string& response, const Status& error) {
  if (error.ok()) {
    LOG_WARN_SLOW(logger, "apply request took too long", {"took", took},
                  {"expected-duration", expected}, {"prefix", prefix}, {"request", request},
                  {"response", response});
  } else {
    LOG_WARN_SLOW(logger, "apply request took too long", {"took", took},
                  {"expected-duration", expected}, {"prefix", prefix}, {"request", request},
                  {"response", ""}, {"error", error.message()});
  }
}

void ApplyTimes::done(const apply::Request& request, const apply::Outcome& outcome) {
  const uint64_t now = executor_.now_us();
  const std::chrono::microseconds took(now - last_us_);
  last_us_ = now;
  durations_.observe(request.kind, outcome.status.ok(), took);
  if (took > threshold_) tell(request, outcome, took);
}

void ApplyTimes::tell(const apply::Request& request, const apply::Outcome& outcome,
                      std::chrono::nanoseconds took) const {
  slow_.add();
  // Its header has the revision alone.
  const size_t header = 3 + codec::varint_size(static_cast<uint64_t>(outcome.revision));
  log_slow_apply(logger_, took, threshold_, "", apply::describe(request),
                 "size:" + std::to_string(header + outcome.fields.size()), outcome.status);
}

}  // namespace gatehouse::replica
