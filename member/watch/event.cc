#include "member/watch/event.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"

namespace gatehouse::watch {

RecordParts parse_record(std::string_view record) {
  RecordParts parts;
  codec::ProtoFields field(record);
  while (field.next()) {
    if (field.number() == etcd::fields::KeyValue::kKey) parts.key = field.bytes();
    if (field.number() == etcd::fields::KeyValue::kCreateRevision) {
      parts.created = field.int64();
      break;  // the key came before
    }
  }
  return parts;
}

std::string tombstone_record(std::string_view key, int64_t revision) {
  std::string out;
  etcd::append_key_value(out, {.key = key, .modified = revision});
  return out;
}

Result<std::string_view> previous_record(const mvcc::View& view, std::string_view key,
                                         int64_t revision, std::vector<mvcc::Item>& scratch) {
  scratch.clear();
  if (revision > 1 && revision > view.compacted()) view.items(key, "", revision - 1, 1, scratch);
  if (scratch.empty()) return std::string_view();
  return view.record(scratch.front());
}

}  // namespace gatehouse::watch
