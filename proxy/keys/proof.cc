#include "proxy/keys/proof.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::keys {

Finding judge(const Tree& keys, int64_t revision, const etcd::ProofQuery& query,
              const etcd::Proof& proof, int64_t proven_revision) {
  CHECK(revision <= proven_revision);
  Finding finding{.complete_to = proven_revision};
  // If all keys have changed, it does not matter which others were deleted.
  const bool lists_all = std::ssize(proof.changed) == proof.count;
  Tree joined = lists_all ? Tree() : keys;
  bool lacks_value = false;
  for (const etcd::Proof::Pair& pair : proof.changed) {
    EntryRef entry = keys.get(pair.key);
    const bool known = entry && entry->revisions().modified == pair.modified;
    if (!known) {
      finding.complete_to = std::min(finding.complete_to, std::max<int64_t>(pair.modified, 1) - 1);
      finding.contradicted = finding.contradicted || pair.modified <= revision;
      lacks_value = lacks_value || !query.values;
      entry = EntryRef::parse(pair.record);
    }
    if (entry && (lists_all || !known)) joined.put(std::move(entry));
  }
  const auto count = static_cast<size_t>(proof.count);
  const size_t joined_count = joined.count(query.range);
  if (joined_count < count || (revision == proven_revision && keys.count(query.range) != count)) {
    finding.contradicted = true;
  }
  if (joined_count == count && !lacks_value) finding.keys = std::move(joined);
  return finding;
}

std::string part_end(const Tree& keys, const KeyRange& range) {
  // Before 3.7, etcd reads the values of a part too.
  constexpr size_t kMaxBytes = size_t{4} << 20;
  std::string end(range.end);
  int64_t count = 0;
  size_t bytes = 0;
  keys.visit(range, [&](const Entry& entry) {
    const bool full = count++ == etcd::kMaxDigestKeys || bytes >= kMaxBytes;
    if (full) end = entry.key();
    bytes += entry.record().size();
    return !full;
  });
  return end;
}

Completeness::Mark Completeness::of(const KeyRange& range) const {
  Mark mark = whole_;
  for (const Part& part : parts_) {
    if (part.mark.revision > mark.revision && part.range().covers(range)) mark = part.mark;
  }
  return mark;
}

void Completeness::raise(Mark mark) {
  if (mark.revision <= whole_.revision) return;
  whole_ = mark;
  std::erase_if(parts_, [&](const Part& part) { return part.mark.revision <= mark.revision; });
}

void Completeness::raise(const KeyRange& range, Mark mark) {
  if (mark.revision <= of(range).revision || range.key.size() + range.end.size() > kMaxRangeBytes) {
    return;
  }
  std::erase_if(parts_, [&](const Part& part) {
    return part.mark.revision <= mark.revision && range.covers(part.range());
  });
  if (parts_.size() == kMaxRanges) parts_.erase(parts_.begin());
  parts_.push_back({std::string(range.key), std::string(range.end), mark});
}

}  // namespace gatehouse::keys
