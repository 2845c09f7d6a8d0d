// Wall-clock times, in milliseconds since the Unix epoch.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gatehouse::backup {

inline constexpr uint64_t kDayMs = 86'400'000;
inline constexpr uint64_t kWeekMs = 7 * kDayMs;
// A smaller step back in the log is taken for the difference between two members' clocks.
inline constexpr uint64_t kClockSkewMs = 5'000;
// A request that was applied within this time of its commit counts as committed when applied.
inline constexpr uint64_t kTimePrecisionMs = 1'000;
// A lower bound that excludes nothing. 0 means that no bound is recorded.
inline constexpr uint64_t kDistantPastMs = 1;
// Between the heads of an idle writer with the longest log interval.
inline constexpr uint64_t kLongestSilenceMs = 42'000;

uint64_t wall_clock_ms();

// Weeks start on Monday, in UTC. The epoch was a Thursday.
inline uint64_t week_of(uint64_t time_ms) { return (time_ms + 3 * kDayMs) / kWeekMs; }

// Symmetric, so that a clock that is set back makes work due early instead of suspending it.
inline uint64_t distance_ms(uint64_t a, uint64_t b) { return a > b ? a - b : b - a; }

// "2026-03-01T12:00:00.250Z"
std::string format_time(uint64_t time_ms);
// "20260301T120000Z"
std::string format_basic_time(uint64_t time_ms);
// RFC 3339, with "T" or a space. The time zone is required: Z, UTC, +02:00, +0200 or +02.
std::optional<uint64_t> parse_time(std::string_view text);

}  // namespace gatehouse::backup
