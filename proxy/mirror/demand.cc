#include "proxy/mirror/demand.h"

#include <string>
#include <utility>

#include "common/base/prefix.h"

namespace gatehouse::mirror {

namespace {

// Whether the range is one key or a whole prefix.
bool is_extent(const KeyRange& range) {
  if (range.point()) return true;
  const std::string_view prefix = directory_of(range);
  return range.key == (prefix.empty() ? etcd::kFromKey : prefix) && range.end == prefix_end(prefix);
}

}  // namespace

void Demand::note(Use use, const KeyRange& range, const rpc::Metadata& metadata, uint64_t now_ms) {
  if (range.empty() || range.key.size() > Census::kMaxKeyBytes) return;
  const bool watched = use == Use::kWatch;
  const bool exact = watched && !credentials_in(metadata).empty();
  if (exact && !is_extent(range)) return;
  if (watched && !(exact && range.point())) census.count_watcher(range);
  // A busy directory needs a lender too, and a sample of its reads provides one.
  constexpr uint64_t kReadsPerLoan = 16;
  if (watched || census.count_read(range) % kReadsPerLoan == kReadsPerLoan - 1) {
    loans.lend(metadata, range, now_ms);
  }
  if (use == Use::kLinearizableRead) return;
  if (!(watched ? watched_ : read_).repeats(range, now_ms, window_ms_)) return;

  Extent extent{std::string(range.point() ? range.key : directory_of(range)), range.point()};
  if (!is_first_report(extent, watched)) return;
  loans.lend(metadata, range, now_ms);
  {
    const MutexLock lock(mutex_);
    candidates_.push_back({.extent = std::move(extent),
                           .watched = watched,
                           .any_size = use == Use::kRead && is_extent(range),
                           .exact = exact,
                           .since_ms = now_ms});
  }
  keeper.ring();
}

bool Demand::is_first_report(const Extent& extent, bool watched) {
  const MutexLock lock(mutex_);
  return reported_.size() < kMaxCandidates * (watched ? 2 : 1) && reported_.insert(extent).second;
}

std::optional<Forwarded> Demand::obstacle(const KeyRange& range) const {
  const MutexLock lock(mutex_);
  const auto& by_prefix = obstacles_.by_prefix;
  auto found = by_prefix.find(range.key);
  if (found == by_prefix.end()) found = by_prefix.find(directory_of(range));
  return found != by_prefix.end() ? found->second : obstacles_.general;
}

std::vector<Demand::Candidate> Demand::take() {
  const MutexLock lock(mutex_);
  return std::exchange(candidates_, {});
}

void Demand::next_period() {
  const MutexLock lock(mutex_);
  reported_.clear();
}

void Demand::set_obstacles(Obstacles obstacles) {
  const MutexLock lock(mutex_);
  obstacles_ = std::move(obstacles);
}

}  // namespace gatehouse::mirror
