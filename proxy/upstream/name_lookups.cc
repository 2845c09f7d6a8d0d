#include "proxy/upstream/name_lookups.h"

#include <algorithm>
#include <utility>

namespace gatehouse::upstream {

NameLookups::NameLookups(env::Executor& executor, const EndpointList& list, DialerFor dialer_for,
                         OnResult on_result)
    : executor_(executor),
      list_(list),
      dialer_for_(std::move(dialer_for)),
      on_result_(std::move(on_result)) {}

void NameLookups::update() {
  std::erase_if(lookups_, [this](const auto& each) { return list_.find(each.first) == nullptr; });
  for (const EndpointList::Name& name : list_.names()) {
    if (name.wanted == EndpointList::Lookup::kNone) continue;
    net::NameDialer* const dialer = dialer_for_(name.text);
    if (dialer == nullptr) continue;
    Lookup& lookup = lookups_.try_emplace(name.text, *this).first->second;
    const bool urgent = name.wanted == EndpointList::Lookup::kNow && lookup.retry_ms == 0;
    if (lookup.attempt || (lookup.pause.armed() && !urgent)) continue;
    lookup.attempt = dialer->resolve(
        name.text, [this, &lookup, text = name.text](Result<std::vector<std::string>> ips) {
          executor_.destroy_later(std::move(lookup.attempt));
          lookup.retry_ms =
              ips.ok() ? 0 : std::clamp(2 * lookup.retry_ms, kFirstRetryMs, kLongestRetryMs);
          lookup.pause.arm(ips.ok() ? kPauseMs : lookup.retry_ms);
          on_result_(text, std::move(ips));
        });
  }
}

}  // namespace gatehouse::upstream
