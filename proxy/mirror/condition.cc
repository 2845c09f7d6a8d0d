#include "proxy/mirror/condition.h"

#include <array>
#include <cstddef>

namespace gatehouse::mirror {

std::string_view state_name(State state) {
  static constexpr std::array<std::string_view, 6> kNames{"loading", "from disk", "serving",
                                                          "guarded", "denied",    "too large"};
  return kNames[static_cast<size_t>(state)];
}

State Condition::state() const {
  if (contents == Contents::kTooLarge) return State::kTooLarge;
  if (audience == Audience::kDenied) return State::kDenied;
  if (audience == Audience::kUnknown) return State::kLoading;
  if (audience == Audience::kAnyone) return listed() ? State::kServing : State::kFromDisk;
  return listed() ? State::kGuarded : State::kLoading;
}

bool Condition::valid() const {
  const bool has_audience = audience >= Audience::kGuarded;
  return listed() || (stalled() && has_audience == (contents == Contents::kSaved));
}

}  // namespace gatehouse::mirror
