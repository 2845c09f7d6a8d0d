// etcdserverpb.RangeRequest, read without an object of the generated class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "etcd/key_range.h"

namespace gatehouse::etcd {

enum class SortOrder : int32_t { kNone = 0, kAscend = 1, kDescend = 2 };
enum class SortTarget : int32_t { kKey = 0, kVersion = 1, kCreate = 2, kMod = 3, kValue = 4 };

struct RangeQuery {
  std::string_view key;
  std::string_view range_end;
  int64_t limit = 0;
  int64_t revision = 0;
  int32_t sort_order = 0;  // as sent: values outside the enums are there to be refused
  int32_t sort_target = 0;
  bool serializable = false;
  bool keys_only = false;
  bool count_only = false;
  int64_t min_mod_revision = 0;
  int64_t max_mod_revision = 0;
  int64_t min_create_revision = 0;
  int64_t max_create_revision = 0;
  bool has_unknown_fields = false;  // those of a later etcd

  KeyRange range() const { return {key, range_end}; }
  bool sort_options_valid() const {
    return sort_order >= 0 && sort_order <= 2 && sort_target >= 0 && sort_target <= 4;
  }
  // Whether rows come in the order of their keys.
  bool by_key() const {
    return sort_target == static_cast<int32_t>(SortTarget::kKey) &&
           sort_order != static_cast<int32_t>(SortOrder::kDescend);
  }
  // What RangeStream can do, by etcd's rule: no order is asked for, or that of the keys. (A target
  // without an order sorts by it all the same.)
  bool default_order() const { return sort_order == 0 || (sort_order == 1 && sort_target == 0); }
  bool filtered() const {
    return min_mod_revision != 0 || max_mod_revision != 0 || min_create_revision != 0 ||
           max_create_revision != 0;
  }
  // Whether a row of these revisions passes the filters.
  bool passes(int64_t created, int64_t modified) const {
    return (min_mod_revision == 0 || modified >= min_mod_revision) &&
           (max_mod_revision == 0 || modified <= max_mod_revision) &&
           (min_create_revision == 0 || created >= min_create_revision) &&
           (max_create_revision == 0 || created <= max_create_revision);
  }
};

// Views into `bytes`. False when it is no message.
bool parse_range_request(std::string_view bytes, RangeQuery& out);

// Appends `record` as the field numbered `field`, from `offset` until `out` holds about
// `fill`, which exceeds its size. Returns true when the field is complete, and `offset` is 0 again.
bool append_record_part(std::string_view record, size_t& offset, size_t fill, std::string& out,
                        uint32_t field);

// From the protobuf class; views into it.
template <typename RangeRequest>
RangeQuery range_query(const RangeRequest& request) {
  return {.key = request.key(),
          .range_end = request.range_end(),
          .limit = request.limit(),
          .revision = request.revision(),
          .sort_order = static_cast<int32_t>(request.sort_order()),
          .sort_target = static_cast<int32_t>(request.sort_target()),
          .serializable = request.serializable(),
          .keys_only = request.keys_only(),
          .count_only = request.count_only(),
          .min_mod_revision = request.min_mod_revision(),
          .max_mod_revision = request.max_mod_revision(),
          .min_create_revision = request.min_create_revision(),
          .max_create_revision = request.max_create_revision()};
}

}  // namespace gatehouse::etcd
