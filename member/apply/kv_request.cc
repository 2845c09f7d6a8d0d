#include "member/apply/kv_request.h"

#include "etcd/canonical/stored.h"
#include "etcd/fields.h"

namespace gatehouse::apply {

using etcd::fields::DeleteRangeRequest;
using etcd::fields::PutRequest;

bool parse_put(std::string_view bytes, PutView& put) {
  canonical::StoredFields fields(bytes);
  while (fields.next()) {
    if (fields.is_bytes()) {
      if (fields.number() == PutRequest::kKey) put.key = fields.bytes();
      if (fields.number() == PutRequest::kValue) put.value = fields.bytes();
    } else if (fields.is_varint()) {
      if (fields.number() == PutRequest::kLease) put.lease = fields.int64();
      if (fields.number() == PutRequest::kPrevKv) put.prev_kv = fields.boolean();
      if (fields.number() == PutRequest::kIgnoreValue) put.ignore_value = fields.boolean();
      if (fields.number() == PutRequest::kIgnoreLease) put.ignore_lease = fields.boolean();
    }
  }
  return fields.ok();
}

bool parse_delete(std::string_view bytes, DeleteView& del) {
  canonical::StoredFields fields(bytes);
  while (fields.next()) {
    if (fields.is_bytes()) {
      if (fields.number() == DeleteRangeRequest::kKey) del.key = fields.bytes();
      if (fields.number() == DeleteRangeRequest::kRangeEnd) del.end = fields.bytes();
    } else if (fields.is_varint() && fields.number() == DeleteRangeRequest::kPrevKv) {
      del.prev_kv = fields.boolean();
    }
  }
  return fields.ok();
}

}  // namespace gatehouse::apply
