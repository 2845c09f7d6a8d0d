#include "proxy/mirror/range.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::mirror {

namespace {

using etcd::SortOrder;
using etcd::SortTarget;
using etcd::fields::RangeResponse;

void append_row(bool keys_only, bool with_lease, const Entry& entry, std::string& out) {
  if (!keys_only) return codec::append_bytes_field(out, RangeResponse::kKvs, entry.record());
  const std::string_view lease = with_lease ? entry.after_value() : std::string_view();
  codec::append_tag(out, RangeResponse::kKvs, codec::WireType::kBytes);
  codec::append_varint(out, entry.before_value().size() + lease.size());
  out.append(entry.before_value());
  out.append(lease);
}

bool passes(const RangeQuery& query, const Entry& entry) {
  const Entry::Revisions at = entry.revisions();
  return query.passes(at.created, at.modified);
}

template <typename Of>
void sort_by(std::vector<const Entry*>& entries, bool descending, const Of& of) {
  using Value = decltype(of(*entries.front()));
  std::vector<std::pair<Value, const Entry*>> keyed;
  keyed.reserve(entries.size());
  for (const Entry* entry : entries) keyed.emplace_back(of(*entry), entry);
  std::stable_sort(keyed.begin(), keyed.end(), [&](const auto& a, const auto& b) {
    return descending ? b.first < a.first : a.first < b.first;
  });
  for (size_t i = 0; i < entries.size(); ++i) entries[i] = keyed[i].second;
}

void sort(const RangeQuery& query, std::vector<const Entry*>& entries) {
  const bool descending = query.sort_order == static_cast<int32_t>(SortOrder::kDescend);
  if (entries.empty()) return;
  switch (static_cast<SortTarget>(query.sort_target)) {
    case SortTarget::kKey:
      if (descending) std::reverse(entries.begin(), entries.end());
      break;
    case SortTarget::kVersion:
      sort_by(entries, descending, [](const Entry& e) { return e.revisions().version; });
      break;
    case SortTarget::kCreate:
      sort_by(entries, descending, [](const Entry& e) { return e.revisions().created; });
      break;
    case SortTarget::kMod:
      sort_by(entries, descending, [](const Entry& e) { return e.revisions().modified; });
      break;
    case SortTarget::kValue:
      sort_by(entries, descending, [](const Entry& e) { return e.value(); });
      break;
  }
}

// Filtered, or in another order than that of keys. A target without an order means ascending by it,
// but, as in etcd, of the first `limit` + 1 keys only.
int64_t choose(const Tree& tree, const RangeQuery& query, bool& more,
               std::vector<const Entry*>& entries) {
  const bool filter = query.filtered();
  const bool cut = query.sort_order == static_cast<int32_t>(SortOrder::kNone) && query.limit > 0 &&
                   query.limit < INT64_MAX && !filter;
  const size_t enough = cut ? static_cast<size_t>(query.limit) + 1 : SIZE_MAX;
  int64_t seen = 0;
  tree.visit(query.range(), [&](const Entry& entry) {
    ++seen;
    if (!filter || passes(query, entry)) entries.push_back(&entry);
    return entries.size() < enough;
  });
  sort(query, entries);
  more = query.limit > 0 && entries.size() > static_cast<size_t>(query.limit);
  if (more) entries.resize(static_cast<size_t>(query.limit));
  return cut ? static_cast<int64_t>(tree.count(query.range())) : seen;
}

// By value, members of 3.7 read the records themselves, and their leases.
bool shows_lease(const RangeQuery& query, bool keys_only_with_lease) {
  return keys_only_with_lease || query.sort_target == static_cast<int32_t>(SortTarget::kValue);
}

void append_more_and_count(bool more, int64_t count, std::string& out) {
  codec::append_bool_field(out, RangeResponse::kMore, more);
  codec::append_int64_field(out, RangeResponse::kCount, count);
}

}  // namespace

bool rows_exceed(const Tree& tree, const RangeQuery& query, size_t bytes) {
  if (query.count_only) return false;
  size_t sum = 0;
  int64_t rows = 0;
  tree.visit(query.range(), [&](const Entry& entry) {
    sum += query.keys_only ? entry.key().size() : entry.record().size();
    return sum <= bytes && ++rows != query.limit;
  });
  return sum > bytes;
}

bool append_range_fields(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease,
                         std::string& out, size_t max_bytes) {
  int64_t count = 0;
  bool more = false;
  if (query.count_only) {
    count = static_cast<int64_t>(tree.count(query.range()));
  } else if (needs_sorting(query)) {
    std::vector<const Entry*> entries;
    count = choose(tree, query, more, entries);
    for (const Entry* entry : entries) {
      append_row(query.keys_only, shows_lease(query, keys_only_with_lease), *entry, out);
      if (out.size() > max_bytes) return false;
    }
  } else {
    // In the order of keys: what the limit leaves is all that is looked at.
    tree.visit(query.range(), [&](const Entry& entry) {
      append_row(query.keys_only, keys_only_with_lease, entry, out);
      ++count;
      return (query.limit <= 0 || count < query.limit) && out.size() <= max_bytes;
    });
    if (out.size() > max_bytes) return false;
    if (query.limit > 0 && count >= query.limit) {
      count = static_cast<int64_t>(tree.count(query.range()));
      more = count > query.limit;
    }
  }
  append_more_and_count(more, count, out);
  return true;
}

RangeCursor::RangeCursor(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease)
    : tree_(tree.part(query.range())),
      keys_only_(query.keys_only),
      with_lease_(shows_lease(query, keys_only_with_lease)) {
  auto count = static_cast<int64_t>(tree_.size());
  bool more = false;
  if (needs_sorting(query)) {
    count = choose(tree_, query, more, order_);
    order_.shrink_to_fit();
    memory_.set(order_.size() * sizeof(void*));
    rows_left_ = order_.size();
  } else if (!query.count_only) {
    more = query.limit > 0 && count > query.limit;
    rows_left_ = static_cast<size_t>(more ? query.limit : count);
  }
  append_more_and_count(more, count, totals_);
  size_ = totals_.size();
  visit_unread([&](const Entry& entry) {
    size_t bytes = keys_only_ ? entry.before_value().size() : entry.record().size();
    if (keys_only_ && with_lease_) bytes += entry.after_value().size();
    size_ += codec::bytes_field_size(RangeResponse::kKvs, bytes);
    return true;
  });
}

template <typename Visit>
void RangeCursor::visit_unread(const Visit& visit) const {
  size_t left = rows_left_;
  if (order_.empty()) {
    tree_.visit({next_key_, etcd::kAllKeys.end},
                [&](const Entry& entry) { return left-- > 0 && visit(entry); });
  } else {
    while (left > 0 && visit(*order_[order_.size() - left])) --left;
  }
}

void RangeCursor::read(size_t fill, std::string& out) {
  if (!keys_only_) {
    visit_unread([&](const Entry& entry) {
      next_key_ = entry.key();
      const bool complete =
          out.size() < fill &&
          etcd::append_record_part(entry.record(), record_offset_, fill, out, RangeResponse::kKvs);
      if (complete) --rows_left_;
      return complete;
    });
  }
  if (keys_only_ || rows_left_ == 0) read_rows(fill, out);
}

bool RangeCursor::read_rows(size_t fill, std::string& out) {
  visit_unread([&](const Entry& entry) {
    next_key_ = entry.key();
    if (out.size() >= fill) return false;
    append_row(keys_only_, with_lease_, entry, out);
    --rows_left_;
    return true;
  });
  if (rows_left_ == 0) out += std::exchange(totals_, {});
  return rows_left_ > 0;
}

RangePieces::RangePieces(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease)
    : rest_(tree.part(query.range())),
      keys_only_(query.keys_only),
      with_lease_(keys_only_with_lease),
      count_(static_cast<int64_t>(rest_.size())),
      more_(!query.count_only && query.limit > 0 && count_ > query.limit),
      left_(query.count_only ? 0 : more_ ? query.limit : count_) {}

bool RangePieces::next(size_t enough_bytes, std::string& out) {
  const std::string_view zero("\0", 1);
  const size_t before = out.size();
  std::string_view following;
  rest_.visit({zero, zero}, [&](const Entry& entry) {
    if (left_ == 0 || out.size() - before >= enough_bytes) {
      following = entry.key();
      return false;
    }
    append_row(keys_only_, with_lease_, entry, out);
    --left_;
    return true;
  });
  rest_ = left_ > 0 ? rest_.part({following, zero}) : Tree();
  return left_ > 0;
}

void RangePieces::append_totals(std::string& out) const {
  append_more_and_count(more_, count_, out);
}

}  // namespace gatehouse::mirror
