#include "proxy/mirror/demand.h"

#include <string>
#include <utility>

#include "common/base/prefix.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::mirror {

namespace {

// Whether the range is one key or a whole prefix.
bool is_extent(const KeyRange& range) {
  if (range.point()) return true;
  const std::string_view prefix = directory_of(range);
  return range.key == (prefix.empty() ? etcd::kFromKey : prefix) && range.end == prefix_end(prefix);
}

bool is_linearizable(Demand::Use use) {
  using Use = Demand::Use;
  return use == Use::kLinearizableRead || use == Use::kLinearizableList;
}

Extent extent_of(const KeyRange& range) {
  return {std::string(range.point() ? range.key : directory_of(range)), range.point()};
}

}  // namespace

void Demand::note(Use use, const KeyRange& range, size_t bytes, const rpc::Metadata& metadata,
                  uint64_t now_ms) {
  if (range.empty() || range.key.size() > Census::kMaxKeyBytes) return;
  const bool linearizable = is_linearizable(use);
  if (linearizable && bytes <= kWorthwhileBytes) return;
  if (!linearizable && only_linearizable_.load(std::memory_order_relaxed)) return;
  const bool watched = is_watch(use);
  if (watched) {
    loans.lend(metadata, range, now_ms);
  } else if (std::optional<Census::Evidence> found =
                 reads_.count(range, kCallBytes + bytes, now_ms)) {
    loans.lend(metadata, range, now_ms);
    propose(*std::move(found), use, now_ms);
  }
  const bool read_whole =
      use == Use::kRead || (use == Use::kLinearizableList && bytes <= kSmallBytes);
  if ((linearizable && !read_whole) || !is_extent(range)) return;
  if (!(watched ? watched_ : read_).repeats(range, now_ms, window_ms_)) return;

  Extent extent = extent_of(range);
  if (!is_first_report(extent, use)) return;
  loans.lend(metadata, range, now_ms);
  propose({.extent = std::move(extent),
           .watched = watched,
           .max_bytes = read_whole ? SIZE_MAX : kSmallBytes,
           .since_ms = now_ms,
           .linearizable = linearizable,
           .resumes = use == Use::kResumingWatch});
}

void Demand::note_events(Use use, const KeyRange& range, int64_t revision, size_t bytes,
                         uint64_t now_ms) {
  if (!is_extent(range)) return;
  if (std::optional<Census::Evidence> found = events_.count(range, bytes, now_ms, revision)) {
    found->extent = extent_of(range);  // watchers gain nothing from a wider one
    propose(*std::move(found), use, now_ms);
  }
}

// Half, so that reading each key once is no evidence.
void Demand::propose(Census::Evidence evidence, Use use, uint64_t now_ms) {
  propose({std::move(evidence.extent), is_watch(use), evidence.bytes / 2, evidence.count, now_ms,
           is_linearizable(use), use == Use::kResumingWatch});
}

void Demand::propose(Candidate candidate) {
  {
    const MutexLock lock(mutex_);
    candidates_.push_back(std::move(candidate));
  }
  keeper.ring();
}

void Demand::spend(const Candidate& candidate, const KeyRange& range) {
  if (candidate.busy_count > 0) (candidate.watched ? events_ : reads_).forget(range);
}

bool Demand::is_first_report(const Extent& extent, Use use) {
  const MutexLock lock(mutex_);
  return reported_.size() < kMaxCandidates * (is_watch(use) ? 2 : 1) &&
         reported_.emplace(extent, use == Use::kResumingWatch).second;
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
  if (++periods_ % kPeriodsToFade == 0) {
    reads_.fade();
    events_.fade();
  }
  const MutexLock lock(mutex_);
  reported_.clear();
}

void Demand::set_obstacles(Obstacles obstacles) {
  const MutexLock lock(mutex_);
  obstacles_ = std::move(obstacles);
}

}  // namespace gatehouse::mirror
