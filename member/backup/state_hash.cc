#include "member/backup/state_hash.h"

#include "common/codec/crc32c.h"
#include "member/schema/meta.h"

namespace gatehouse::backup {

uint64_t hash_changes(const mvcc::View& view, int64_t after, int64_t last) {
  if (view.compacted() > after || view.revision() < last || after > last) return 0;
  uint32_t hash = 0;
  const bool intact = view.history(after + 1, last, [&](const mvcc::View::Row& row) {
    hash = codec::crc32c(row.record, hash);
    return true;
  });
  return intact ? uint64_t{1} << 32 | hash : 0;
}

uint32_t hash_state(const mvcc::View& view, const backend::Reader& rows) {
  using backend::Bucket;
  constexpr int64_t kPageKeys = 4096;
  const std::string zero(1, '\0');
  uint32_t hash = 0;
  std::vector<mvcc::Item> items;
  for (std::string from = zero;; from.assign(items.back().key).append(zero)) {
    items.clear();
    view.items(from, zero, 0, kPageKeys, items);
    if (items.empty()) break;
    for (const mvcc::Item& item : items) {
      const Result<std::string_view> record = view.record(item);
      hash = codec::crc32c(record.ok() ? *record : record.status().message(), hash);
    }
  }
  for (const Bucket bucket : {Bucket::kLease, Bucket::kAuthUsers, Bucket::kAuthRoles}) {
    rows.scan(bucket, {}, {}, [&](std::string_view key, std::string_view value) {
      // A lease's row depends on the member's election timeout and feature gates.
      hash = codec::crc32c(bucket == Bucket::kLease ? key : value, hash);
      return true;
    });
  }
  std::string_view enabled;
  rows.get(Bucket::kAuth, schema::kAuthEnabled, enabled);
  return codec::crc32c(enabled == schema::kAuthIsEnabled ? "1" : "0", hash);
}

}  // namespace gatehouse::backup
