// What strangers may send has limits, and each counts how often it has acted: docs/reference/security.md has
// a line for each, with its default.
//
// One set of counts for the process. The rooms that keep these limits know no metrics; programs
// show them as gatehouse_limits_reached_total (metrics/limits.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace gatehouse {

enum class Limit : uint8_t {
  kConnections,
  kHandshakeTime,
  kHeadTime,
  kKeepaliveTime,
  kHeaderBytes,
  kStreams,
  kFrames,
  kRequestBytes,
  kJsonDepth,
  kOperations,
  kWatchers,
  kWaiting,
  kResponseQueue,
  kResponseTime,
  kClientMemory,
};
inline constexpr size_t kLimitCount = static_cast<size_t>(Limit::kClientMemory) + 1;

std::string_view limit_name(Limit limit);

// Any thread.
void count_reached(Limit limit);
uint64_t times_reached(Limit limit);

}  // namespace gatehouse
