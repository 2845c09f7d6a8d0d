// Range: what a RangeRequest asks for, from any ReadTxn, and the response's bytes. The records of
// the rows go into the response as they are.
//
//   etcd::RangeQuery query;
//   if (!etcd::parse_range_request(bytes, query)) ...
//   RangeOutcome outcome;                          // kept, for its memory
//   Status status = range(*view, query, outcome);
//   append_range_fields(outcome, response);        // behind the header
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/prefetch.h"
#include "common/base/status.h"
#include "etcd/range_query.h"
#include "member/mvcc/store.h"

namespace gatehouse::mvcc {

// Valid as long as what it was read from (ReadTxn::items).
struct RangeOutcome {
  std::vector<Item> items;
  // Of each item; empty when keys only are asked for and their order needed no record.
  std::vector<std::string_view> records;
  bool keys_only = false;
  bool more = false;   // the limit cut
  int64_t count = 0;   // keys in the range, whatever limit and filters left of them
};

// kOutOfRange as check_revision. `outcome` is overwritten.
Status range(const ReadTxn& txn, const etcd::RangeQuery& query, RangeOutcome& outcome);
// range() in two steps. A RangeCursor verifies records as it copies them, so an outcome that is
// given to one needs only the first step. Any other use of the records needs both.
Status unverified_range(const View& view, const etcd::RangeQuery& query, RangeOutcome& outcome);
Status verify_range(const View& view, const RangeOutcome& outcome);
// The error for an item whose record did not match its checksum. Reports the damage.
Status report_mismatch(const View& view, const Item& item);

// For a loop that reads record `i` now. The lookup has fetched only the beginning of each record.
[[gnu::always_inline]] inline void prefetch_record_after(const RangeOutcome& outcome, size_t i) {
  constexpr size_t kAhead = 4;
  constexpr size_t kPrefetchedBytes = 512;
  if (i + kAhead >= outcome.records.size()) return;
  const std::string_view start = outcome.records[i + kAhead].substr(0, kPrefetchedBytes);
  prefetch_lines(start.data(), start.size());
  __builtin_prefetch(start.end());
}

// How many keys range() would look at, as the store is now. O(log n); 0 for a single key, and where
// only their number is asked for.
int64_t reach(const ReadTxn& txn, const etcd::RangeQuery& query);

// kvs, more and count of a RangeResponse, with at most one growth of `out`.
void append_range_fields(const RangeOutcome& outcome, std::string& out);
size_t range_fields_size(const RangeOutcome& outcome);

// Whether the query is for the newest record of one key and no more: View::newest_records() has
// it, and append_point_fields() writes what append_range_fields() would.
bool is_point(const etcd::RangeQuery& query);
void append_point_fields(std::string_view record, std::string& out);

// `header` and the same bytes, in pieces that the allocator recycles. One string of megabytes would
// be fresh pages from the kernel each time.
std::vector<std::string> range_pieces(const RangeOutcome& outcome, std::string_view header);

// One kvs field of it: what a chunk of RangeStream is made of. i < items.size().
size_t range_item_size(const RangeOutcome& outcome, size_t i);
void append_range_item(const RangeOutcome& outcome, size_t i, std::string& out);

}  // namespace gatehouse::mvcc
