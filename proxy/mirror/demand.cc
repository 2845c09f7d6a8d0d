#include "proxy/mirror/demand.h"

#include <string>
#include <utility>

#include "common/base/prefix.h"

namespace gatehouse::mirror {

void Demand::note(Use use, const KeyRange& range, const rpc::Metadata& metadata, uint64_t now_ms) {
  if (range.empty() || range.key.size() > Census::kMaxKeyBytes) return;
  const bool watched = use == Use::kWatch;
  // A busy directory needs a lender too, and a sample of its reads provides one.
  constexpr uint64_t kReadsPerLoan = 16;
  if (watched) census.count_watcher(range);
  if (watched || census.count_read(range) % kReadsPerLoan == kReadsPerLoan - 1) {
    loans.lend(metadata, range, now_ms);
  }
  if (use == Use::kLinearizableRead) return;
  if (!(watched ? watched_ : read_).repeats(range, now_ms, window_ms_)) return;

  Extent extent{std::string(range.point() ? range.key : directory_of(range)), range.point()};
  if (!is_first_report(extent, watched)) return;
  loans.lend(metadata, range, now_ms);
  const bool exact =
      range.point() || (range.key == (extent.prefix.empty() ? etcd::kFromKey : extent.prefix) &&
                        range.end == prefix_end(extent.prefix));
  {
    const MutexLock lock(mutex_);
    candidates_.push_back({.extent = std::move(extent),
                           .watched = watched,
                           .any_size = exact && use == Use::kRead,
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
