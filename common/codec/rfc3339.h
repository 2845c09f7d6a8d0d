// Times as RFC 3339 writes them. A time is a duration since the Unix epoch. Pure; any thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gatehouse::codec {

// In UTC, with exactly `digits` decimals: "2026-03-01T12:00:00.250Z".
std::string format_rfc3339(int64_t seconds, int64_t fraction, size_t digits);

// The same, with as many decimals as the unit has.
template <typename Rep, typename Period>
std::string format_rfc3339(std::chrono::duration<Rep, Period> time) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
  return format_rfc3339(seconds.count(), static_cast<int64_t>((time - seconds).count()),
                        std::chrono::hh_mm_ss<decltype(time)>::fractional_width);
}

template <typename Unit>
std::string format_rfc3339(std::chrono::system_clock::time_point time) {
  return format_rfc3339(std::chrono::floor<Unit>(time.time_since_epoch()));
}

// In any zone. Nothing if it is malformed or precedes 1970. The latest result is in 2262.
std::optional<std::chrono::nanoseconds> parse_rfc3339(std::string_view text);

}  // namespace gatehouse::codec
