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

uint64_t NameLookups::pause_ms(uint32_t failures, bool known) {
  if (failures == 0) return kPauseMs;
  const uint64_t longest_ms = known && failures <= kPromptRetries ? kPauseMs : kLongestRetryMs;
  return std::min(kFirstRetryMs << std::min(failures - 1, 16U), longest_ms);
}

void NameLookups::update() {
  std::erase_if(lookups_, [this](const auto& each) { return list_.find(each.first) == nullptr; });
  for (const EndpointList::Name& name : list_.names()) {
    if (name.wanted == EndpointList::Lookup::kNone) continue;
    net::NameDialer* const dialer = dialer_for_(name.text);
    if (dialer == nullptr) continue;
    Lookup& lookup = lookups_.try_emplace(name.text, *this).first->second;
    const bool urgent = name.wanted == EndpointList::Lookup::kNow && lookup.failures == 0;
    if (lookup.attempt || (lookup.pause.armed() && !urgent)) continue;
    auto done = [this, &lookup, text = name.text,
                 known = !name.rows.front().ip.empty()](Result<std::vector<std::string>> ips) {
      executor_.destroy_later(std::move(lookup.attempt));
      lookup.failures = ips.ok() ? 0 : lookup.failures + 1;
      lookup.pause.arm(pause_ms(lookup.failures, known));
      on_result_(text, std::move(ips));
    };
    lookup.attempt = dialer->resolve(name.text, std::move(done));
  }
}

}  // namespace gatehouse::upstream
