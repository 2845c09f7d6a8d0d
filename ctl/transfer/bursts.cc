#include "ctl/transfer/bursts.h"

#include <algorithm>

#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kBurstsPerKind = 3;
constexpr int64_t kBurstGapRevisions = 10;
constexpr uint64_t kBurstGapMs = 5'000;
// The default of --max-txn-ops. A larger revision is a range deletion, not one batch of several.
constexpr uint64_t kLargestBatchKeys = 128;

void extend_burst(Burst& burst, const Burst& next) {
  if (burst.keys == 0) {
    burst = next;
    return;
  }
  if (burst.kind != next.kind) burst.kind = Burst::kMixed;
  burst.keys += next.keys;
  burst.altered_keys += next.altered_keys;
  burst.prefix.resize(common_prefix_size(burst.prefix, next.prefix));
  burst.revisions.last = next.revisions.last;
  burst.last_ms = next.last_ms;
  burst.shared_within = burst.shared_since;
  burst.replaced_revision = std::max(burst.replaced_revision, next.replaced_revision);
}

// `batch` is the number of keys in the burst's last revision.
bool continues_burst(const Burst& burst, uint64_t batch, const Burst& next) {
  const bool near = next.revisions.first - burst.revisions.last <= kBurstGapRevisions &&
                    next.first_ms <= burst.last_ms + kBurstGapMs;
  // The last batch of a series may be small.
  const bool similar = std::max(batch, next.keys) <= kLargestBatchKeys && next.keys <= 2 * batch &&
                       (batch <= 2 * next.keys || burst.keys > batch);
  // A key that changes again, such as a heartbeat, starts another burst.
  return near && similar && next.replaced_revision < burst.revisions.first;
}

}  // namespace

void BurstFinder::add(const KeyChange& change) {
  if (change.revision() != revision_.revisions.last) end_revision();
  for (size_t kind = 0; kind < open_.size(); ++kind) {
    const size_t bytes = common_prefix_size(open_[kind].prefix, change.event.kv().key());
    shared_[kind] = std::max(shared_[kind], static_cast<int64_t>(bytes));
  }
  extend_burst(revision_, {change.operation(),
                           1,
                           change.event.kv().key(),
                           {change.revision(), change.revision()},
                           change.time_ms,
                           change.time_ms,
                           change.event.prev_kv().mod_revision(),
                           change.is_rewrite() ? 0U : 1U});
}

void BurstFinder::end_revision() {
  if (revision_.keys == 0) return;
  const size_t kind = revision_.kind;
  if (!continues_burst(open_[kind], latest_keys_[kind], revision_)) end_burst(kind);
  extend_burst(open_[kind], revision_);
  latest_keys_[kind] = revision_.keys;
  for (size_t other = 0; other < open_.size(); ++other) {
    if (other != kind)
      open_[other].shared_since = std::max(open_[other].shared_since, shared_[other]);
  }
  shared_ = {};
  revision_ = {};
}

void BurstFinder::end_burst(size_t kind) {
  Burst burst = std::exchange(open_[kind], {});
  if (burst.keys == 0) return;
  std::vector<Burst>& kept = largest_[kind];
  const auto place = std::ranges::find_if(
      kept, [&](const Burst& each) { return each.altered_keys <= burst.altered_keys; });
  kept.insert(place, std::move(burst));
  if (kept.size() > kBurstsPerKind) kept.pop_back();
}

std::vector<Burst> BurstFinder::finish() {
  end_revision();
  std::vector<Burst> all;
  for (size_t kind = 0; kind < open_.size(); ++kind) {
    end_burst(kind);
    all.insert(all.end(), largest_[kind].begin(), largest_[kind].end());
  }
  std::ranges::sort(all, {}, [](const Burst& each) { return each.revisions.first; });
  return all;
}

}  // namespace gatehouse::ctl
