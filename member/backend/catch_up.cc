#include "member/backend/catch_up.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "member/backend/cursor.h"

namespace gatehouse::backend {
namespace {

// Moves both past the next key in which they differ. Nothing at the end, or at damage.
std::optional<Change> next_difference(Cursor& before, Cursor& now, Arena& arena) {
  const auto keep = [&arena](std::string_view bytes) {
    char* const copy = arena.allocate(bytes.size());
    std::ranges::copy(bytes, copy);
    return std::string_view(copy, bytes.size());
  };
  while ((before.valid() || now.valid()) && before.status().ok() && now.status().ok()) {
    int order = before.valid() ? -1 : 1;
    if (before.valid() && now.valid()) {
      if (now.skip_shared(before)) continue;
      order = compare_keys(before.key(), now.key());
    }
    std::optional<Change> change;
    if (order < 0) {
      change = Change{.key = keep(before.key()), .removed = true};
    } else if (order > 0 || before.value() != now.value()) {
      change = Change{.key = keep(now.key()), .value = keep(now.value()), .flags = now.flags()};
    }
    if (order <= 0) before.next();
    if (order >= 0) now.next();
    if (change) return change;
  }
  return std::nullopt;
}

}  // namespace

Result<uint64_t> catch_up(Store& copy, const TreeState& before, const TreeState& now) {
  Batch step;
  Arena arena;  // of `step`
  uint64_t bytes = 0;
  uint64_t committed = 0;
  for (size_t i = 0; i < kBucketCount; ++i) {
    Cursor old_pairs(before, before.bucket(static_cast<Bucket>(i)));
    Cursor new_pairs(now, now.bucket(static_cast<Bucket>(i)));
    old_pairs.seek({});
    new_pairs.seek({});
    while (const std::optional<Change> change = next_difference(old_pairs, new_pairs, arena)) {
      step[i].push_back(*change);
      bytes += kElementBytes + change->key.size() + change->value.size();
      if (bytes - committed < kCatchUpStepBytes) continue;
      GATEHOUSE_RETURN_IF_ERROR(copy.commit(std::exchange(step, {})));
      arena = Arena();
      committed = bytes;
    }
    GATEHOUSE_RETURN_IF_ERROR(old_pairs.status());
    GATEHOUSE_RETURN_IF_ERROR(new_pairs.status());
  }
  if (bytes > committed) GATEHOUSE_RETURN_IF_ERROR(copy.commit(step));
  return bytes;
}

}  // namespace gatehouse::backend
