#include "member/watch/compacted_history.h"

#include <utility>

namespace gatehouse::watch {
namespace {

// Writers can add tens of megabytes a second.
constexpr uint64_t kTrimMs = 20;

}  // namespace

CompactedHistory::CompactedHistory(env::Executor& executor, Needed needed, LimitPin limit_pin)
    : executor_(executor),
      needed_(std::move(needed)),
      limit_pin_(std::move(limit_pin)),
      timer_(executor, [this] { trim(); }) {}

void CompactedHistory::add(WatchFeed::Compaction compaction) {
  entries_.push_back(
      {std::move(compaction), executor_.now_ms() + kMaxAgeMs, limit_pin_ ? limit_pin_() : nullptr});
  if (!timer_.armed()) timer_.arm(kTrimMs);
}

std::shared_ptr<const mvcc::View> CompactedHistory::find(int64_t revision) const {
  for (const Entry& entry : entries_) {
    if (entry.compaction.revision >= revision) return entry.compaction.before;
  }
  return nullptr;
}

void CompactedHistory::trim() {
  // The oldest view pins all that later ones do, and its watchers will need those too.
  while (!entries_.empty() && !keeps(entries_.front())) entries_.pop_front();
  if (!entries_.empty()) timer_.arm(kTrimMs);
}

bool CompactedHistory::keeps(const Entry& entry) const {
  return needed_(entry.compaction.before->compacted(), entry.compaction.revision) &&
         executor_.now_ms() < entry.expires_ms && (!entry.check_pin || entry.check_pin().ok());
}

}  // namespace gatehouse::watch
