#include "etcd/v2keys/lifetime.h"

#include "common/codec/crc32c.h"

namespace gatehouse::v2keys {

namespace {

constexpr int kSumBits = 22;
constexpr int64_t kSumMask = (int64_t{1} << kSumBits) - 1;
constexpr int64_t kMaxTicks = (int64_t{1} << (63 - kSumBits)) - 1;

int64_t lease_of(std::string_view path, int64_t ticks) {
  char bytes[8];
  for (int i = 0; i < 8; ++i) bytes[i] = static_cast<char>(ticks >> (8 * i));
  const uint32_t sum = codec::crc32c({bytes, sizeof bytes}, codec::crc32c(path));
  return ticks << kSumBits | (static_cast<int64_t>(sum) & kSumMask);
}

}  // namespace

std::optional<int64_t> lease_for(std::string_view path, int64_t ends_ms) {
  const int64_t ticks = ends_ms - kEpochMs;
  if (ticks <= 0 || ticks > kMaxTicks) return std::nullopt;
  return lease_of(path, ticks);
}

std::optional<int64_t> end_of(std::string_view path, int64_t lease) {
  const int64_t ticks = lease >> kSumBits;
  if (ticks <= 0 || lease_of(path, ticks) != lease) return std::nullopt;
  return kEpochMs + ticks;
}

}  // namespace gatehouse::v2keys
