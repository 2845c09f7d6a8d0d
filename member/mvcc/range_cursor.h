// RangeCursor: reads the result of a Range a batch of keys at a time, for as long as a client
// takes.
//
// A view keeps all index nodes and database pages that later writes replace, so the cursor does not
// stay on one. refresh() moves it to the newest view, where it continues at the same revision.
//
// Records are verified as they are copied out, however long ago they were looked up. After damage,
// status() is an error, nothing more is read, and the output of the last call must be discarded.
// A miss (backend/cache_only.h) is no error: reading stops early, and can continue later.
//
// Thread: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "etcd/range_query.h"
#include "member/mvcc/range.h"
#include "member/mvcc/store.h"

namespace gatehouse::mvcc {

class RangeCursor {
 public:
  // An outcome of up to this many keys is kept, which saves looking them up again.
  static constexpr int64_t kKeptKeys = 2048;

  // Whether the result is in the order of the index, so that it need not be computed whole.
  static bool can_scan(const etcd::RangeQuery& query) {
    return query.by_key() && !query.filtered();
  }

  // Scans the index. Requires can_scan() or count_only, and a revision that the view can read.
  RangeCursor(const std::shared_ptr<const View>& view, const etcd::RangeQuery& query);
  // Follows the outcome of range(*view, query).
  RangeCursor(std::shared_ptr<const View> view, const etcd::RangeQuery& query,
              RangeOutcome outcome);

  // Reads the query as of the change `last` instead of its revision; see View::items_after().
  // Sorts if necessary.
  static RangeCursor after(std::shared_ptr<const View> view, const etcd::RangeQuery& query,
                           Revision last);

  // Makes read() write the records as this field, without totals. Not with keys_only.
  void write_as(uint32_t field) { field_ = field; }

  const Status& status() const { return status_; }
  int64_t count() const { return count_; }
  size_t rows() const { return rows_; }
  bool done() const { return rows_read_ == rows_; }
  // The memory that grows with the result.
  size_t held_bytes() const { return order_.size() * sizeof(Row); }

  // The total that read() will append. Takes a pass over the keys; call it before read().
  size_t measure();
  // Appends the next bytes of what append_range_fields() would write, until `out` holds about
  // `fill`. May stop within a value.
  void read(size_t fill, std::string& out);

  // Instead of read(): appends whole kvs fields until there are `max_rows` or `out` holds `fill`.
  void read_rows(size_t max_rows, size_t fill, std::string& out);
  // The fields after kvs.
  void append_totals(std::string& out) const;

  // After a miss: loads the next rows into the page cache. The result runs on any thread, and may
  // outlive the cursor.
  std::function<void()> take_loader();

  // False if the cursor has to keep its view, because `newest` has compacted the revision.
  // Either way it looks up its next rows again, since their pages may have left the cache.
  bool refresh(std::shared_ptr<const View> newest);

 private:
  static constexpr size_t kBatchRows = 256;

  struct Row {
    int64_t main;
    uint32_t sub;
    uint32_t checksum;
  };

  RangeCursor(std::shared_ptr<const View> view, const etcd::RangeQuery& query, Revision last);

  // Makes batch_.items[at_] the next row. False at the end.
  bool load();
  void load_in_order(size_t rows);
  void advance();
  // Compares the checksum of the current row with that of the bytes that were copied.
  bool verify(uint32_t copied);

  std::shared_ptr<const View> view_;
  Revision last_;
  uint32_t field_ = 0;  // 0: a RangeResponse
  int64_t count_ = 0;
  bool more_ = false;
  size_t rows_ = 0;

  std::string next_key_;  // of a scan: where the next batch starts
  std::string range_end_;
  std::vector<Row> order_;  // of an outcome: all its rows
  bool with_records_;

  RangeOutcome batch_;
  size_t batch_rows_ = kBatchRows;
  std::vector<Item> missed_;  // for take_loader()
  bool retrying_ = false;     // the last batch missed
  size_t at_ = 0;
  size_t record_offset_ = 0;  // bytes of the current row's record that have been read
  uint32_t record_crc_ = 0;   // of those bytes
  Status status_;
  size_t rows_read_ = 0;
  bool totals_read_ = false;
};

}  // namespace gatehouse::mvcc
