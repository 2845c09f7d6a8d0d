#include "member/mvcc/range_cursor.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/codec/crc32c.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"
#include "member/backend/cache_only.h"

namespace gatehouse::mvcc {
namespace {

Revision last_read_by(const View& view, const etcd::RangeQuery& query) {
  return end_of(query.revision > 0 ? query.revision : view.revision());
}

// A view as it was after one change, whichever revision is asked for.
class ViewAfter final : public ReadTxn {
 public:
  ViewAfter(const View& view, Revision last) : view_(view), last_(last) {}

  int64_t revision() const override { return last_.main; }
  int64_t compacted() const override { return -1; }
  int64_t count(std::string_view key, std::string_view end, int64_t) const override {
    return view_.count_after(key, end, last_);
  }
  void items(std::string_view key, std::string_view end, int64_t, int64_t limit,
             std::vector<Item>& out) const override {
    view_.items_after(key, end, last_, limit, out);
  }
  Result<std::string_view> record(const Item& put) const override { return view_.record(put); }
  Status records(const std::vector<Item>& items,
                 std::vector<std::string_view>& out) const override {
    return view_.records(items, out);
  }

 private:
  const View& view_;
  const Revision last_;
};

}  // namespace

RangeCursor RangeCursor::after(std::shared_ptr<const View> view, const etcd::RangeQuery& query,
                               Revision last) {
  if (can_scan(query) || query.count_only) return {std::move(view), query, last};
  RangeOutcome outcome;
  const Status status = range(ViewAfter(*view, last), query, outcome);
  RangeCursor cursor(std::move(view), query, std::move(outcome));
  cursor.last_ = last;
  cursor.status_ = status;
  // A transaction can have thousands of cursors, so they start without a batch.
  cursor.batch_ = RangeOutcome{.keys_only = query.keys_only};
  return cursor;
}

RangeCursor::RangeCursor(const std::shared_ptr<const View>& view, const etcd::RangeQuery& query)
    : RangeCursor(view, query, last_read_by(*view, query)) {}

RangeCursor::RangeCursor(std::shared_ptr<const View> view, const etcd::RangeQuery& query,
                         Revision last)
    : view_(std::move(view)),
      last_(last),
      count_(view_->count_after(query.key, query.range_end, last_)),
      next_key_(query.key),
      range_end_(query.range_end),
      with_records_(!query.keys_only) {
  if (query.count_only) return;
  CHECK(can_scan(query));
  more_ = query.limit > 0 && count_ > query.limit;
  rows_ = static_cast<size_t>(more_ ? query.limit : count_);
  batch_.keys_only = query.keys_only;
}

RangeCursor::RangeCursor(std::shared_ptr<const View> view, const etcd::RangeQuery& query,
                         RangeOutcome outcome)
    : view_(std::move(view)),
      last_(last_read_by(*view_, query)),
      count_(outcome.count),
      more_(outcome.more),
      rows_(outcome.items.size()),
      with_records_(!outcome.records.empty()) {
  order_.reserve(rows_);
  for (const Item& item : outcome.items) {
    order_.push_back({item.modified.main, static_cast<uint32_t>(item.modified.sub), item.checksum});
  }
  batch_.keys_only = outcome.keys_only;
  if (outcome.items.capacity() <= size_t{kKeptKeys}) batch_ = std::move(outcome);
}

size_t RangeCursor::measure() {
  std::string totals;
  append_totals(totals);
  size_t bytes = totals.size();
  RangeCursor pass = *this;
  for (; pass.load(); pass.advance()) {
    bytes += range_item_size(pass.batch_, pass.at_);
  }
  status_ = pass.status_;
  return bytes;
}

bool RangeCursor::load() {
  if (!status_.ok()) return false;
  if (at_ < batch_.items.size()) return true;
  if (done()) return false;
  const size_t rows = std::min(batch_rows_, rows_ - rows_read_);
  at_ = 0;
  batch_.items.clear();
  batch_.records.clear();
  if (!order_.empty()) {
    load_in_order(rows);
  } else {
    view_->items_after(next_key_, range_end_, last_, static_cast<int64_t>(rows), batch_.items);
    CHECK_MSG(batch_.items.size() == rows,
              "keys are missing from a revision that is not compacted");
    if (with_records_) status_ = view_->unverified_records(batch_.items, batch_.records);
  }
  if (backend::CacheOnly::has_missed()) {
    status_ = Status();
    missed_ = std::exchange(batch_.items, {});
    // A batch of large values may not fit into the page cache.
    if (std::exchange(retrying_, true)) batch_rows_ = std::max<size_t>(rows / 4, 1);
    missed_.resize(std::min(rows, batch_rows_));
    return false;
  }
  retrying_ = false;
  batch_rows_ = std::min(batch_rows_ + 1, kBatchRows);
  if (order_.empty()) next_key_.assign(batch_.items.back().key).push_back('\0');
  return status_.ok();
}

std::function<void()> RangeCursor::take_loader() {
  return [view = view_, items = std::exchange(missed_, {})] {
    std::vector<std::string_view> records;
    static_cast<void>(view->unverified_records(items, records));  // the next read reports damage
  };
}

void RangeCursor::load_in_order(size_t rows) {
  batch_.items.resize(rows);
  for (size_t i = 0; i < rows; ++i) {
    const Row& row = order_[rows_read_ + i];
    batch_.items[i].modified = {row.main, row.sub};
    batch_.items[i].checksum = row.checksum;
  }
  status_ = batch_.keys_only ? view_->records(batch_.items, batch_.records)
                             : view_->unverified_records(batch_.items, batch_.records);
  if (!batch_.keys_only || !status_.ok()) return;
  for (size_t i = 0; i < rows; ++i) {
    etcd::KeyValue pair;
    CHECK(etcd::parse_key_value(batch_.records[i], pair));
    batch_.items[i] = {pair.key, batch_.items[i].modified, pair.created, pair.version,
                       batch_.items[i].checksum};
  }
  if (!with_records_) batch_.records.clear();
}

void RangeCursor::advance() {
  ++at_;
  ++rows_read_;
}

bool RangeCursor::verify(uint32_t copied) {
  if (copied == batch_.items[at_].checksum) return true;
  status_ = report_mismatch(*view_, batch_.items[at_]);
  return false;
}

void RangeCursor::read(size_t fill, std::string& out) {
  const uint32_t field = field_ != 0 ? field_ : uint32_t{etcd::fields::RangeResponse::kKvs};
  if (batch_.keys_only) read_rows(SIZE_MAX, fill, out);
  while (!batch_.keys_only && out.size() < fill && load()) {
    const std::vector<std::string_view>& records = batch_.records;
    prefetch_record_after(batch_, at_);
    // After a refresh, a damaged record can be shorter than what was already read.
    const size_t before = record_offset_ = std::min(record_offset_, records[at_].size());
    const bool whole = etcd::append_record_part(records[at_], record_offset_, fill, out, field);
    const size_t copied = (whole ? records[at_].size() : record_offset_) - before;
    record_crc_ = codec::crc32c(std::string_view(out).substr(out.size() - copied), record_crc_);
    if (whole && verify(std::exchange(record_crc_, 0))) advance();
  }
  if (done() && !std::exchange(totals_read_, true)) append_totals(out);
}

void RangeCursor::read_rows(size_t max_rows, size_t fill, std::string& out) {
  for (; max_rows > 0 && out.size() < fill && load(); --max_rows) {
    append_range_item(batch_, at_, out);
    if (!batch_.records.empty() && !verify(codec::crc32c(batch_.records[at_]))) return;
    advance();
  }
  // These keys point into the file, so they are looked up and verified again by the next call.
  if (batch_.keys_only && !order_.empty()) batch_.items.clear();
}

void RangeCursor::append_totals(std::string& out) const {
  if (field_ != 0) return;
  codec::append_bool_field(out, etcd::fields::RangeResponse::kMore, more_);
  codec::append_int64_field(out, etcd::fields::RangeResponse::kCount, count_);
}

bool RangeCursor::refresh(std::shared_ptr<const View> newest) {
  if (at_ < batch_.items.size()) next_key_.assign(batch_.items[at_].key);
  batch_.items.clear();
  if (newest == view_) return true;
  // The middle of a transaction shows versions that the rest of it replaces.
  const int64_t oldest_needed = last_ == end_of(last_.main) ? last_.main : last_.main - 1;
  if (newest->revision() < last_.main || newest->compacted() > oldest_needed) return false;
  view_ = std::move(newest);
  return true;
}

}  // namespace gatehouse::mvcc
