#include "common/base/limit.h"

#include <array>
#include <atomic>

namespace gatehouse {
namespace {

// In the order of the enumeration.
constexpr std::array<std::string_view, kLimitCount> kLimitNames = {
    "connections", "handshake_time", "head_time",      "keepalive_time", "header_bytes",
    "streams",     "frames",         "request_bytes",  "json_depth",     "operations",
    "watchers",    "waiting",        "response_queue", "response_time",  "client_memory"};

std::array<std::atomic<uint64_t>, kLimitCount> limit_counts{};

}  // namespace

std::string_view limit_name(Limit limit) { return kLimitNames[static_cast<size_t>(limit)]; }

void count_reached(Limit limit) {
  limit_counts[static_cast<size_t>(limit)].fetch_add(1, std::memory_order_relaxed);
}

uint64_t times_reached(Limit limit) {
  return limit_counts[static_cast<size_t>(limit)].load(std::memory_order_relaxed);
}

}  // namespace gatehouse
