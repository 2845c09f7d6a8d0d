#include "proxy/limits/rate_limit.h"

#include <algorithm>
#include <functional>

namespace gatehouse::limits {

bool RateLimit::admit(const Request& request, uint32_t per_second, uint64_t now_us) {
  interval_ns_ = 1'000'000'000 / per_second;
  pay(now_us);
  const std::hash<std::string_view> hash;
  const queue::Place place = {.connection = hash(request.connection),
                              .directory = hash(request.method)};
  // However many light senders there are, they get only one more second's worth.
  const size_t seconds = unpaid_.size() / per_second;
  if (seconds > 1 || (seconds == 1 && turns_.calls_ahead(place) >= per_second)) return false;
  const auto entry = unpaid_.emplace(unpaid_.end(), place);
  entry->entry = entry;
  turns_.add(*entry);
  return true;
}

void RateLimit::pay(uint64_t now_us) {
  const uint64_t now_ns = now_us * 1000;
  for (; !turns_.empty() && paid_until_ns_ + interval_ns_ <= now_ns;
       paid_until_ns_ += interval_ns_) {
    auto& paid = static_cast<Unpaid&>(turns_.first(now_us));
    turns_.end_turn();
    turns_.remove(paid);
    unpaid_.erase(paid.entry);
  }
  // The clocks of two threads can differ a little.
  if (turns_.empty()) paid_until_ns_ = std::max(paid_until_ns_, now_ns);
}

}  // namespace gatehouse::limits
