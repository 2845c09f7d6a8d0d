// Results: writes the keys and values that a request returns, in bounded memory.
//
// The first few kilobytes go straight into the response, if they are in memory. Every other read
// leaves a placeholder there and is carried out later, from a view, as the client receives it
// (member/api/kv_response.h). A member that has no client for the request reads nothing.
//
// Thread: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/range_query.h"
#include "member/mvcc/store.h"

namespace gatehouse::apply {

struct PendingRead {
  // The number of the placeholder, a varint field that no response has.
  static constexpr uint32_t kPlaceholder = 15;

  // Has views into this object.
  etcd::RangeQuery query() const;

  std::string key;
  std::string range_end;
  etcd::RangeQuery options;  // without the keys
  mvcc::Revision last;       // the last change that it sees
  uint32_t field = 0;        // of previous values; 0 for a RangeResponse
};

struct PendingReads {
  std::vector<PendingRead> reads;  // in the order of their placeholders
  // The first view with the request's changes. In later ones, compaction may have removed rows.
  std::shared_ptr<const mvcc::View> view;
};

class Results {
 public:
  static constexpr size_t kMaxInlineBytes = size_t{64} * 1024;
  static constexpr int64_t kMaxInlineKeys = 256;

  explicit Results(bool wanted = true) : wanted_(wanted) {}

  // Appends the fields of a RangeResponse. `last` is the last change that `state` has, and the
  // query's revision has been checked.
  void append_range(const mvcc::ReadTxn& state, mvcc::Revision last, const etcd::RangeQuery& query,
                    std::string& out) {
    append(state, last, query, 0, out);
  }
  // Appends the records that the keys have now, each as `field`.
  void append_previous(const mvcc::WriteTxn& txn, std::string_view key, std::string_view end,
                       uint32_t field, std::string& out) {
    append(txn, txn.last_change(), {.key = key, .range_end = end}, field, out);
  }

  // Null if the response is complete. The caller supplies the view.
  std::shared_ptr<PendingReads> take_pending() { return std::move(pending_); }

 private:
  void append(const mvcc::ReadTxn& state, mvcc::Revision last, const etcd::RangeQuery& query,
              uint32_t field, std::string& out);
  bool append_if_small(const mvcc::ReadTxn& state, const etcd::RangeQuery& query, uint32_t field,
                       std::string& out);

  const bool wanted_;
  size_t inline_bytes_ = 0;
  int64_t inline_keys_ = 0;
  std::shared_ptr<PendingReads> pending_;
};

}  // namespace gatehouse::apply
