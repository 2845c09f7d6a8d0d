#include "etcd/key_value.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::etcd {

namespace {

size_t number_size(int64_t value) {
  return value == 0 ? 0 : 1 + codec::varint_size(static_cast<uint64_t>(value));
}
size_t bytes_size(std::string_view bytes) {
  return bytes.empty() ? 0 : codec::bytes_field_size(1, bytes.size());
}
void append_bytes(std::string& out, uint32_t field, std::string_view bytes) {
  if (!bytes.empty()) codec::append_bytes_field(out, field, bytes);
}

}  // namespace

// Flattened: it runs for every row of a start or a compaction.
[[gnu::flatten]] bool parse_key_value(std::string_view record, KeyValue& out) {
  out = KeyValue();
  codec::ProtoFields field(record);
  while (field.next()) {
    if (field.number() > fields::KeyValue::kLease) continue;
    const bool bytes =
        field.number() == fields::KeyValue::kKey || field.number() == fields::KeyValue::kValue;
    if (bytes ? !field.is_bytes() : !field.is_varint()) return false;
    const int64_t number = field.int64();
    switch (field.number()) {
      case fields::KeyValue::kKey:
        out.key = field.bytes();
        break;
      case fields::KeyValue::kCreateRevision:
        out.created = number;
        break;
      case fields::KeyValue::kModRevision:
        out.modified = number;
        break;
      case fields::KeyValue::kVersion:
        out.version = number;
        break;
      case fields::KeyValue::kValue:
        out.value = field.bytes();
        break;
      default:
        out.lease = number;
        break;
    }
  }
  return field.ok();
}

size_t key_value_size(const KeyValue& pair) {
  return bytes_size(pair.key) + number_size(pair.created) + number_size(pair.modified) +
         number_size(pair.version) + bytes_size(pair.value) + number_size(pair.lease);
}

void append_key_value(std::string& out, const KeyValue& pair) {
  append_bytes(out, fields::KeyValue::kKey, pair.key);
  codec::append_int64_field(out, fields::KeyValue::kCreateRevision, pair.created);
  codec::append_int64_field(out, fields::KeyValue::kModRevision, pair.modified);
  codec::append_int64_field(out, fields::KeyValue::kVersion, pair.version);
  append_bytes(out, fields::KeyValue::kValue, pair.value);
  codec::append_int64_field(out, fields::KeyValue::kLease, pair.lease);
}

}  // namespace gatehouse::etcd
