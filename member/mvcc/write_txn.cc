#include "member/mvcc/write_txn.h"

#include "common/codec/crc32c.h"
#include "common/codec/varint.h"
#include "etcd/key_value.h"
#include "member/mvcc/metrics.h"
#include "member/mvcc/tombstone_rows.h"

namespace gatehouse::mvcc {

using backend::Bucket;
using schema::RevisionKey;

std::unique_ptr<WriteTxn> MvccStore::write() { return std::make_unique<Txn>(*this); }

MvccStore::Txn::Txn(MvccStore& store) : store_(store) {
  CHECK_MSG(!store_.in_txn_, "two transactions at once");
  store_.in_txn_ = true;
}

void MvccStore::Txn::put(std::string_view key, std::string_view value, int64_t lease) {
  flush_deletions();
  const Revision at{next_revision(), changes_++};
  const KeyVersion& version = store_.index_->put(key, at);
  const etcd::KeyValue pair{key, version.created(), at.main, version.version(), value, lease};
  std::string record;
  record.reserve(etcd::key_value_size(pair));
  etcd::append_key_value(record, pair);
  version.set_checksum(codec::crc32c(record));
  store_.backend_->writer().append(Bucket::kKey, RevisionKey(at), record);

  KeyLeases* leases = store_.options_.leases;
  if (leases != nullptr && (lease != 0 || version.version() > 1)) {
    const int64_t before = leases->lease_of(key);
    if (lease != before && lease != 0) leases->attach(key, lease);
    if (lease != before && lease == 0) leases->detach(key);
  }
  if (const Metrics* metrics = store_.options_.metrics) {
    metrics->puts.add();
    metrics->put_bytes.add(static_cast<int64_t>(key.size() + value.size()));
    if (version.version() == 1) metrics->keys.add();
  }
  const auto key_bytes = static_cast<uint32_t>(key.size());
  const auto key_offset = static_cast<uint32_t>(1 + codec::varint_size(key.size()));
  store_.changes_.push_back(
      {at, false, std::move(record), key_offset, key_bytes, version.created()});
}

int64_t MvccStore::Txn::delete_range(std::string_view key, std::string_view end) {
  std::vector<Item> items;
  size_t deleted = 0;
  while (true) {
    list_keys(store_.index_->tree(), {key, end}, kNow, kKeysPerStep, items);
    for (const Item& item : items) delete_key(item.key);
    deleted += items.size();
    if (items.size() < kKeysPerStep) break;
    key = items.back().key;
    items.clear();
  }
  if (const Metrics* metrics = store_.options_.metrics) {
    metrics->deletes.add(deleted);
    metrics->keys.sub(static_cast<int64_t>(deleted));
  }
  return static_cast<int64_t>(deleted);
}

void MvccStore::Txn::delete_key(std::string_view key) {
  const Revision at{next_revision(), changes_++};
  KeyLeases* leases = store_.options_.leases;
  if (leases != nullptr && leases->lease_of(key) != 0) leases->detach(key);
  const KeyVersion& deletion = store_.index_->remove(key, at);
  deleted_bytes_ += sizeof(Change) + key.size();
  if (large()) {
    deletions_.push_back(&deletion);
    if (deletions_.size() == kKeysPerStep) flush_deletions();
    return;
  }
  std::string record;
  record.reserve(etcd::key_value_size({.key = key, .modified = at.main}));
  etcd::append_key_value(record, {.key = key});
  store_.backend_->writer().append(Bucket::kKey, RevisionKey(at, true), record);
  const auto key_bytes = static_cast<uint32_t>(key.size());
  const auto key_offset = static_cast<uint32_t>(record.size() - key.size());
  etcd::append_key_value(record, {.modified = at.main});
  store_.changes_.push_back({at, true, std::move(record), key_offset, key_bytes, 0});
}

void MvccStore::Txn::flush_deletions() {
  if (deletions_.empty()) return;
  store_.backend_->writer().append_lazy(
      std::make_unique<TombstoneRows>(*store_.index_, std::exchange(deletions_, {})));
}

void MvccStore::Txn::finish() {
  CHECK(!finished_);
  finished_ = true;
  if (large()) {
    flush_deletions();
    std::vector<Change>& changes = store_.changes_;
    while (!changes.empty() && changes.back().revision.main == next_revision()) changes.pop_back();
    changes.push_back({.revision = {next_revision(), 0}});
  }
  store_.in_txn_ = false;
  if (changed()) ++store_.revision_;
  if (store_.options_.metrics != nullptr) store_.options_.metrics->txns.add();
}

}  // namespace gatehouse::mvcc
