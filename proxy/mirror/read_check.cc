#include "proxy/mirror/read_check.h"

#include "proxy/mirror/range.h"

namespace gatehouse::mirror {

void measure_read(const Tree& tree, const etcd::RangeQuery& query, ReadFacts& facts) {
  facts.range_keys = tree.count(query.range());
  facts.heavy =
      facts.range_keys <= kCheapProofKeys &&
      rows_exceed(tree, {.key = query.key, .range_end = query.range_end}, kCheapProofBytes);
  const bool paged = query.limit > 0 && static_cast<size_t>(query.limit) < facts.range_keys / 2;
  facts.partial = query.count_only || query.keys_only || (paged && !needs_sorting(query));
  facts.worthwhile = facts.worthwhile || rows_exceed(tree, query, kWorthwhileBytes);
}

Check choose_check(const ReadFacts& f) {
  if (f.automatic && !f.crowd && !f.worthwhile) return Check::kNone;
  const bool small_mirror = f.mirror_keys <= kCheapProofKeys;
  const bool cheap = f.range_keys <= kCheapProofKeys && !f.heavy;
  // A proof says nothing about the past, and must not cost more than the read.
  const bool provable = !f.past && (cheap || !f.partial);
  const bool needs_probe = !provable || f.range_keys > kMaxProofKeys || (f.crowd && f.near);
  if (needs_probe && f.trusted && !small_mirror) return Check::kProbe;
  if (!provable || (f.wants_proof && !f.point)) return Check::kNone;
  const bool cheap_mirror = small_mirror && f.mirror_bytes <= kCheapProofBytes && !f.wants_proof;
  if (f.crowd && cheap_mirror) return Check::kProveMirror;
  return cheap ? Check::kProveRange : Check::kProveAlone;
}

}  // namespace gatehouse::mirror
