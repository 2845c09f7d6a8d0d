#include "etcd/range_query.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::etcd {

bool parse_range_request(std::string_view bytes, RangeQuery& out) {
  using F = fields::RangeRequest;
  out = RangeQuery();
  codec::ProtoFields field(bytes);
  while (field.next()) {
    if (field.number() > F::kMaxCreateRevision) {
      out.has_unknown_fields = true;
      continue;
    }
    const bool text = field.number() <= F::kRangeEnd;
    if (text ? !field.is_bytes() : !field.is_varint()) return false;
    switch (field.number()) {
      case F::kKey:
        out.key = field.bytes();
        break;
      case F::kRangeEnd:
        out.range_end = field.bytes();
        break;
      case F::kLimit:
        out.limit = field.int64();
        break;
      case F::kRevision:
        out.revision = field.int64();
        break;
      case F::kSortOrder:
        out.sort_order = static_cast<int32_t>(field.int64());
        break;
      case F::kSortTarget:
        out.sort_target = static_cast<int32_t>(field.int64());
        break;
      case F::kSerializable:
        out.serializable = field.boolean();
        break;
      case F::kKeysOnly:
        out.keys_only = field.boolean();
        break;
      case F::kCountOnly:
        out.count_only = field.boolean();
        break;
      case F::kMinModRevision:
        out.min_mod_revision = field.int64();
        break;
      case F::kMaxModRevision:
        out.max_mod_revision = field.int64();
        break;
      case F::kMinCreateRevision:
        out.min_create_revision = field.int64();
        break;
      case F::kMaxCreateRevision:
        out.max_create_revision = field.int64();
        break;
      default:
        break;
    }
  }
  return field.ok();
}

bool append_record_part(std::string_view record, size_t& offset, size_t fill, std::string& out,
                        uint32_t field) {
  const std::string_view part = record.substr(offset, fill - out.size());
  if (offset == 0) {
    codec::append_tag(out, field, codec::WireType::kBytes);
    codec::append_varint(out, record.size());
  }
  out += part;
  offset += part.size();
  if (offset == record.size()) offset = 0;
  return offset == 0;
}

}  // namespace gatehouse::etcd
