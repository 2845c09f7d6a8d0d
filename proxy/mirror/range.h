// Range: what a RangeRequest asks for, answered from a tree exactly as a member answers it, with
// the rows spliced into the response as they are.
//
//   RangeQuery query;
//   if (!etcd::parse_range_request(bytes, query) || !answerable(query)) ...
//   append_range_fields(tree, query, keep_lease, response);   // behind the header
//
// or in parts (RangeCursor), or, for RangeStream, in pieces of whole rows (RangePieces).
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/client_memory.h"
#include "etcd/range_query.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

using etcd::RangeQuery;

// Whether the answer is the same here as at a member: what members refuse, and what only later
// members know, is left to them.
inline bool answerable(const RangeQuery& query) {
  return !query.key.empty() && query.sort_options_valid() && !query.has_unknown_fields;
}

// What RangeStream can do.
inline bool streamable(const RangeQuery& query) {
  return query.default_order() && !query.filtered();
}

// Whether all keys of the range must be sorted or filtered before the first can be sent.
inline bool needs_sorting(const RangeQuery& query) {
  return !query.count_only && (!query.by_key() || query.filtered());
}

// Whether the pairs of the response take more than `bytes`, not counting filters. It visits no more
// entries than fit.
bool rows_exceed(const Tree& tree, const RangeQuery& query, size_t bytes);

// kvs, more and count of a RangeResponse. The query is answerable(); its revision is the tree's.
// Members before 3.7 show the lease of a key also when keys only are asked for.
// Gives up and returns false once the rows take `out` past `max_bytes`.
bool append_range_fields(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease,
                         std::string& out, size_t max_bytes = SIZE_MAX);

// The same bytes in parts. Keeps the entries of the range alive, and no others.
class RangeCursor {
 public:
  RangeCursor(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease);

  size_t size() const { return size_; }
  // Appends the next bytes until `out` holds about `fill`. May stop within a value.
  void read(size_t fill, std::string& out);
  // Instead of read(): stops only between rows. Returns false once it has appended the totals.
  bool read_rows(size_t fill, std::string& out);

 private:
  template <typename Visit>
  void visit_unread(const Visit& visit) const;

  Tree tree_;
  bool keys_only_;
  bool with_lease_;
  std::vector<const Entry*> order_;  // empty: the tree's
  client_memory::Hold memory_;       // of order_
  std::string totals_;
  size_t size_ = 0;
  size_t rows_left_ = 0;
  std::string_view next_key_;  // into tree_
  size_t record_offset_ = 0;
};

// The answer to a streamable() query in the order of keys, piece by piece. Of the tree it keeps
// what is still to tell.
class RangePieces {
 public:
  RangePieces(const Tree& tree, const RangeQuery& query, bool keys_only_with_lease);

  // Appends the next kvs, one at least where there are any, until they have so many bytes. False:
  // they were the last, and append_totals() is to follow.
  bool next(size_t enough_bytes, std::string& out);
  // more and count.
  void append_totals(std::string& out) const;

 private:
  Tree rest_;
  const bool keys_only_;
  const bool with_lease_;
  const int64_t count_;
  const bool more_;
  int64_t left_;  // keys to be told, no more than there are in rest_
};

}  // namespace gatehouse::mirror
