#include "member/mvcc/range.h"

#include <algorithm>
#include <numeric>

#include "common/codec/crc32c.h"
#include "common/codec/proto_fields.h"
#include "common/codec/varint.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"
#include "member/backend/cache_only.h"

namespace gatehouse::mvcc {
namespace {

using etcd::KeyValue;
using etcd::RangeQuery;
using etcd::SortOrder;
using etcd::SortTarget;
using etcd::fields::RangeResponse;

std::string_view value_of(std::string_view record) {
  KeyValue pair;
  return etcd::parse_key_value(record, pair) ? pair.value : std::string_view();
}

template <typename Of>
void sort_items(std::vector<Item>& items, bool descending, const Of& of) {
  std::stable_sort(items.begin(), items.end(), [&](const Item& a, const Item& b) {
    return descending ? of(b) < of(a) : of(a) < of(b);
  });
}

Status sort_by_value(const ReadTxn& txn, bool descending, RangeOutcome& outcome) {
  struct Valued {
    std::string_view value;
    std::string_view record;
    Item item;
  };
  std::vector<Valued> valued;
  valued.reserve(outcome.items.size());
  for (const Item& item : outcome.items) {
    const Result<std::string_view> record = txn.record(item);
    GATEHOUSE_RETURN_IF_ERROR(record.status());
    valued.push_back({value_of(*record), *record, item});
  }
  std::stable_sort(valued.begin(), valued.end(), [&](const Valued& a, const Valued& b) {
    return descending ? b.value < a.value : a.value < b.value;
  });
  for (size_t i = 0; i < valued.size(); ++i) {
    outcome.items[i] = valued[i].item;
    outcome.records.push_back(valued[i].record);
  }
  return {};
}

// The keys of the range, filtered, in the order asked for. A target without an order means
// ascending by it, but, as in etcd, of the first `limit` + 1 keys only.
Status fetch_all(const ReadTxn& txn, const RangeQuery& query, RangeOutcome& outcome) {
  std::vector<Item>& items = outcome.items;
  const bool cut = query.sort_order == static_cast<int32_t>(SortOrder::kNone) && query.limit > 0 &&
                   query.limit < INT64_MAX && !query.filtered();
  txn.items(query.key, query.range_end, query.revision, cut ? query.limit + 1 : 0, items);
  outcome.count = cut ? txn.count(query.key, query.range_end, query.revision)
                      : static_cast<int64_t>(items.size());
  if (query.filtered())
    std::erase_if(items, [&](const Item& i) { return !query.passes(i.created, i.modified.main); });
  const bool descending = query.sort_order == static_cast<int32_t>(SortOrder::kDescend);
  switch (static_cast<SortTarget>(query.sort_target)) {
    case SortTarget::kKey:
      if (descending) std::reverse(items.begin(), items.end());
      break;
    case SortTarget::kVersion:
      sort_items(items, descending, [](const Item& i) { return i.version; });
      break;
    case SortTarget::kCreate:
      sort_items(items, descending, [](const Item& i) { return i.created; });
      break;
    case SortTarget::kMod:
      sort_items(items, descending, [](const Item& i) { return i.modified.main; });
      break;
    case SortTarget::kValue:
      GATEHOUSE_RETURN_IF_ERROR(sort_by_value(txn, descending, outcome));
      break;
  }
  outcome.more = query.limit > 0 && outcome.items.size() > static_cast<size_t>(query.limit);
  if (!outcome.more) return {};
  items.resize(static_cast<size_t>(query.limit));
  if (!outcome.records.empty()) outcome.records.resize(items.size());
  return {};
}

// In the order of keys and without filters: what the limit leaves is all that is looked at.
void fetch_first(const ReadTxn& txn, const RangeQuery& query, RangeOutcome& outcome) {
  txn.items(query.key, query.range_end, query.revision, query.limit, outcome.items);
  outcome.count = static_cast<int64_t>(outcome.items.size());
  if (query.limit <= 0 || outcome.count < query.limit) return;
  outcome.count = txn.count(query.key, query.range_end, query.revision);
  outcome.more = outcome.count > query.limit;
}

// The record without its value.
void append_bare(const RangeOutcome& outcome, size_t i, std::string* out, size_t& size) {
  const Item& item = outcome.items[i];
  KeyValue pair;
  if (!outcome.records.empty() && !etcd::parse_key_value(outcome.records[i], pair))
    pair = KeyValue();
  pair.key = item.key;
  pair.created = item.created;
  pair.modified = item.modified.main;
  pair.version = item.version;
  pair.value = {};
  size = etcd::key_value_size(pair);
  if (out == nullptr) return;
  codec::append_tag(*out, RangeResponse::kKvs, codec::WireType::kBytes);
  codec::append_varint(*out, size);
  etcd::append_key_value(*out, pair);
}

void append_range_end(const RangeOutcome& outcome, std::string& out) {
  codec::append_bool_field(out, RangeResponse::kMore, outcome.more);
  codec::append_int64_field(out, RangeResponse::kCount, outcome.count);
}

Status select_items(const ReadTxn& txn, const RangeQuery& query, RangeOutcome& outcome) {
  outcome.items.clear();
  outcome.records.clear();
  outcome.keys_only = query.keys_only;
  outcome.more = false;
  GATEHOUSE_RETURN_IF_ERROR(txn.check_revision(query.revision));
  if (query.count_only) {
    outcome.count = txn.count(query.key, query.range_end, query.revision);
    return Status();
  }
  if (!query.by_key() || query.filtered()) return fetch_all(txn, query, outcome);
  fetch_first(txn, query, outcome);
  return Status();
}

bool lacks_records(const RangeOutcome& outcome) {
  return !outcome.keys_only && outcome.records.size() != outcome.items.size();
}

}  // namespace

Status range(const ReadTxn& txn, const RangeQuery& query, RangeOutcome& outcome) {
  GATEHOUSE_RETURN_IF_ERROR(select_items(txn, query, outcome));
  return lacks_records(outcome) ? txn.records(outcome.items, outcome.records) : Status();
}

Status unverified_range(const View& view, const RangeQuery& query, RangeOutcome& outcome) {
  GATEHOUSE_RETURN_IF_ERROR(select_items(view, query, outcome));
  return lacks_records(outcome) ? view.unverified_records(outcome.items, outcome.records)
                                : Status();
}

Status verify_range(const View& view, const RangeOutcome& outcome) {
  for (size_t i = 0; i < outcome.records.size(); ++i) {
    prefetch_record_after(outcome, i);
    if (codec::crc32c(outcome.records[i]) != outcome.items[i].checksum) {
      return report_mismatch(view, outcome.items[i]);
    }
  }
  return Status();
}

Status report_mismatch(const View& view, const Item& item) {
  const backend::CacheOnly may_wait(false);  // a miss would hide the damage
  GATEHOUSE_RETURN_IF_ERROR(view.record(item).status());
  return backend::damage_error("a value changed while it was being read");
}

int64_t reach(const ReadTxn& txn, const RangeQuery& query) {
  if (query.range_end.empty() || query.count_only) return 0;
  const int64_t keys = txn.count(query.key, query.range_end, 0);
  const bool limited = query.limit > 0 && query.by_key() && !query.filtered();
  return limited ? std::min(keys, query.limit) : keys;
}

size_t range_item_size(const RangeOutcome& outcome, size_t i) {
  size_t size = outcome.keys_only ? 0 : outcome.records[i].size();
  if (outcome.keys_only) append_bare(outcome, i, nullptr, size);
  return 1 + codec::varint_size(size) + size;
}

void append_range_item(const RangeOutcome& outcome, size_t i, std::string& out) {
  if (outcome.keys_only) {
    size_t size;
    append_bare(outcome, i, &out, size);
    return;
  }
  codec::append_bytes_field(out, RangeResponse::kKvs, outcome.records[i]);
}

size_t range_fields_size(const RangeOutcome& outcome) {
  size_t size = outcome.more ? 2 : 0;
  if (outcome.count != 0) size += 1 + codec::varint_size(static_cast<uint64_t>(outcome.count));
  for (size_t i = 0; i < outcome.items.size(); ++i) size += range_item_size(outcome, i);
  return size;
}

void append_range_fields(const RangeOutcome& outcome, std::string& out) {
  out.reserve(out.size() + range_fields_size(outcome));
  for (size_t i = 0; i < outcome.items.size(); ++i) append_range_item(outcome, i, out);
  append_range_end(outcome, out);
}

bool is_point(const RangeQuery& query) {
  return query.range_end.empty() && query.revision <= 0 && !query.keys_only && !query.count_only &&
         !query.filtered();
}

void append_point_fields(std::string_view record, std::string& out) {
  if (record.empty()) return;
  codec::append_bytes_field(out, RangeResponse::kKvs, record);
  codec::append_int64_field(out, RangeResponse::kCount, 1);
}

std::vector<std::string> range_pieces(const RangeOutcome& outcome, std::string_view header) {
  constexpr size_t kPieceBytes = size_t{32} * 1024 - 1;  // a size class, with the string's zero
  std::vector<std::string> pieces{std::string(header)};
  size_t left = range_fields_size(outcome);
  for (size_t i = 0; i < outcome.items.size(); ++i) {
    const size_t size = range_item_size(outcome, i);
    if (pieces.back().size() + size > pieces.back().capacity()) {
      pieces.emplace_back().reserve(std::max(size, std::min(left, kPieceBytes)));
    }
    append_range_item(outcome, i, pieces.back());
    left -= size;
  }
  append_range_end(outcome, pieces.back());
  return pieces;
}

}  // namespace gatehouse::mvcc
