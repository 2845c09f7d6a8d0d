// How often a host repeats work that costs the members time for each key of a range. The pauses grow
// with the range, so that its share of a member's core stays near 0.1 % however large it is.
//
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/env/entropy.h"

namespace gatehouse::keys {

inline constexpr uint64_t kMinProofPeriodMs = 150'000;

// Up to half as long again, so that a fleet does not act in step.
inline uint64_t with_jitter(uint64_t ms, env::Entropy& entropy) {
  return ms + entropy.next() % (ms / 2 + 1);
}

// From one proof of a whole copy to the next. A key takes etcd 1 to 2 microseconds.
constexpr uint64_t proof_period_ms(size_t keys) {
  return std::max<uint64_t>(kMinProofPeriodMs, 3 * keys);
}

// Until a range that has exceeded `max_bytes` is listed again. `last_ms` is 0 the first time.
constexpr uint64_t next_relist_pause_ms(uint64_t last_ms, size_t max_bytes) {
  return std::clamp<uint64_t>(2 * last_ms, 2000, std::max<uint64_t>(200'000, max_bytes / 256));
}

}  // namespace gatehouse::keys
