#include "proxy/keys/entry.h"

#include <cstdlib>
#include <cstring>
#include <new>
#include <string>

#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"

namespace gatehouse::keys {

using F = etcd::fields::KeyValue;

size_t Entry::overhead() { return sizeof(Entry); }

EntryRef EntryRef::parse(std::string_view key_value) {
  etcd::KeyValue pair;
  if (!etcd::parse_key_value(key_value, pair) || pair.key.empty()) return {};
  thread_local std::string record;
  record.clear();
  etcd::append_key_value(record, pair);
  // Where things are: key, numbers, value, lease.
  const size_t key_at = codec::bytes_field_size(F::kKey, pair.key.size()) - pair.key.size();
  const size_t value_end = record.size() - etcd::key_value_size({.lease = pair.lease});
  const size_t value_field_at = value_end - etcd::key_value_size({.value = pair.value});
  CHECK(record.size() <= UINT32_MAX);

  void* memory = std::malloc(sizeof(Entry) + record.size());
  CHECK_MSG(memory != nullptr, "out of memory");
  Entry* entry = ::new (memory) Entry();
  std::memcpy(static_cast<char*>(memory) + sizeof(Entry), record.data(), record.size());
  entry->size_ = static_cast<uint32_t>(record.size());
  entry->key_at_ = static_cast<uint32_t>(key_at);
  entry->key_size_ = static_cast<uint32_t>(pair.key.size());
  entry->value_field_at_ = static_cast<uint32_t>(value_field_at);
  entry->value_at_ = static_cast<uint32_t>(value_end - pair.value.size());
  entry->value_size_ = static_cast<uint32_t>(pair.value.size());
  EntryRef made;
  made.entry_ = entry;
  return made;
}

Entry::Revisions Entry::revisions() const {
  Revisions revisions;
  codec::ProtoFields fields(before_value().substr(key_at_ + key_size_));
  while (fields.next()) {
    if (fields.number() == F::kCreateRevision) revisions.created = fields.int64();
    if (fields.number() == F::kModRevision) revisions.modified = fields.int64();
    if (fields.number() == F::kVersion) revisions.version = fields.int64();
  }
  return revisions;
}

void Entry::charge(size_t bytes) const {
  const auto charged = static_cast<uint32_t>(bytes);
  if (charged != 0) client_memory::add(charged);
  const uint32_t before = charged_bytes_.exchange(charged);
  if (before != 0) client_memory::subtract(before);
}

void EntryRef::release() {
  if (entry_ == nullptr) return;
  if (entry_->references_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  entry_->charge(0);
  entry_->~Entry();
  std::free(const_cast<Entry*>(entry_));
}

EntryRef make_tombstone(std::string_view key, int64_t revision) {
  std::string record;
  etcd::append_key_value(record, {.key = key, .modified = revision});
  return EntryRef::parse(record);
}

}  // namespace gatehouse::keys
