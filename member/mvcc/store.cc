#include "member/mvcc/store.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>

#include "common/codec/crc32c.h"
#include "etcd/errors.h"
#include "member/backend/cache_only.h"
#include "member/mvcc/metrics.h"
#include "member/mvcc/store_impl.h"
#include "member/schema/meta.h"

namespace gatehouse::mvcc {

using backend::Bucket;
using schema::RevisionKey;

Status ReadTxn::check_revision(int64_t at) const {
  if (at > revision()) return etcd::errors::kFutureRevision.status();
  if (at > 0 && at < compacted()) return etcd::errors::kCompacted.status();
  return Status();
}

Status ReadTxn::records(const std::vector<Item>& items, std::vector<std::string_view>& out) const {
  out.reserve(out.size() + items.size());
  for (const Item& item : items) {
    const Result<std::string_view> found = record(item);
    GATEHOUSE_RETURN_IF_ERROR(found.status());
    out.push_back(*found);
  }
  return {};
}

namespace {

static_assert(View::kKeysAtOnce <= Tree::kKeysAtOnce);

// Without the key: the text also reaches callers who may not read it.
Status report_damaged(const backend::Reader& rows, Revision put) {
  if (backend::CacheOnly::has_missed()) return backend::CacheOnly::error();
  Status error = backend::damage_error("the value written at revision " + std::to_string(put.main) +
                                       " does not match its checksum");
  rows.report_damage(error);
  return error;
}

// The rows of up to kKeysAtOnce puts, looked up together.
class RowBatch {
 public:
  // `record` is set by the next fetch().
  void add(Revision put, uint32_t checksum, std::string_view& record) {
    checksums_[count_] = checksum;
    lookups_[count_].key = keys_[count_].emplace(put);
    records_[count_++] = &record;
  }
  bool full() const { return count_ == View::kKeysAtOnce; }

  Status fetch(const backend::Reader& rows, bool verify) {
    constexpr size_t kPrefetchedBytes = 512;
    const size_t count = std::exchange(count_, 0);
    rows.get_all(Bucket::kKey, std::span(lookups_).first(count));
    // The lookup has fetched only the beginning of each record.
    for (size_t i = 0; verify && i < count; ++i) {
      const std::string_view start = lookups_[i].value.substr(0, kPrefetchedBytes);
      if (start.empty()) continue;
      prefetch_lines(start.data(), start.size());
      __builtin_prefetch(&start.back());
    }
    for (size_t i = 0; i < count; ++i) {
      const backend::Lookup& row = lookups_[i];
      if (!row.found || (verify && codec::crc32c(row.value) != checksums_[i])) {
        return report_damaged(rows, schema::parse_revision_key(row.key)->revision);
      }
      *records_[i] = row.value;
    }
    return {};
  }

 private:
  std::array<std::optional<RevisionKey>, View::kKeysAtOnce> keys_;
  std::array<backend::Lookup, View::kKeysAtOnce> lookups_;
  std::array<std::string_view*, View::kKeysAtOnce> records_{};
  std::array<uint32_t, View::kKeysAtOnce> checksums_{};
  size_t count_ = 0;
};

}  // namespace

Result<std::string_view> StoreView::record(const Item& put) const {
  std::string_view record;
  if (!rows_->get(Bucket::kKey, RevisionKey(put.modified), record) ||
      codec::crc32c(record) != put.checksum) {
    return report_damaged(*rows_, put.modified);
  }
  return record;
}

Status StoreView::fetch(const std::vector<Item>& items, bool verify,
                        std::vector<std::string_view>& out) const {
  if (items.size() <= 1) return ReadTxn::records(items, out);
  size_t next = out.size();
  out.resize(next + items.size());
  RowBatch batch;
  for (const Item& item : items) {
    batch.add(item.modified, item.checksum, out[next++]);
    if (batch.full() || next == out.size()) GATEHOUSE_RETURN_IF_ERROR(batch.fetch(*rows_, verify));
  }
  return {};
}

bool StoreView::newest_records(std::span<const std::string_view> keys,
                               std::span<std::string_view> records) const {
  CHECK(keys.size() <= kKeysAtOnce && records.size() == keys.size());
  // One key has no other whose cache misses it could overlap with.
  if (keys.size() == 1) {
    const KeyVersion* version = tree().find(keys[0]);
    records[0] = {};
    if (version == nullptr || version->deleted()) return true;
    const Result<std::string_view> found = record(item_of(*version));
    if (found.ok()) records[0] = *found;
    return found.ok();
  }
  std::array<const KeyVersion*, kKeysAtOnce> newest{};
  tree().find_all(keys, std::span(newest).first(keys.size()));
  RowBatch batch;
  for (size_t i = 0; i < keys.size(); ++i) {
    records[i] = {};
    if (newest[i] == nullptr || newest[i]->deleted()) continue;
    batch.add(newest[i]->modified(), newest[i]->checksum(), records[i]);
  }
  return batch.fetch(*rows_, /*verify=*/true).ok();
}

bool StoreView::history_from(Revision first, int64_t last,
                             const std::function<bool(const Row&)>& visit) const {
  last = std::min(last, revision_);
  if (first.main > last) return true;
  const RevisionKey begin(std::max(first, Revision{}));
  const RevisionKey end(Revision{last + 1, 0});
  return rows_->scan(Bucket::kKey, begin, end, [&](std::string_view key, std::string_view record) {
    const std::optional<schema::ParsedRevisionKey> row = schema::parse_revision_key(key);
    // Rows were looked at when the store was opened.
    return !row || visit({row->revision, row->tombstone, record});
  });
}

Result<std::string_view> MvccStore::Current::record(const Item& put) const {
  std::string_view record;
  if (!store_.backend_->writer().get(Bucket::kKey, RevisionKey(put.modified), record) ||
      codec::crc32c(record) != put.checksum) {
    return report_damaged(*store_.backend_->read(), put.modified);
  }
  return record;
}

Result<std::unique_ptr<Store>> Store::open(backend::Backend& backend, const StoreOptions& options) {
  auto store = std::make_unique<MvccStore>(options);
  GATEHOUSE_RETURN_IF_ERROR(store->restore(backend));
  return std::unique_ptr<Store>(std::move(store));
}

MvccStore::~MvccStore() {
  if (compactor_ != nullptr) compactor_->stop();  // none when the opening failed
}

Status MvccStore::restore(backend::Backend& backend) {
  CHECK(!in_txn_);
  Result<Loaded> loaded = load(*backend.read());
  GATEHOUSE_RETURN_IF_ERROR(loaded.status());
  install(backend, std::move(*loaded));
  return Status();
}

void MvccStore::install(backend::Backend& backend, Loaded loaded) {
  // Who waits for a compaction of the old state is told when the new one's is done.
  std::vector<Compactor::Job> left;
  if (compactor() != nullptr) left = compactor()->stop();
  for (Compactor::Job& job : jobs_) left.push_back(std::move(job));
  jobs_.clear();
  changes_.clear();
  batch_done_ = false;

  const int64_t keys_before = index_ != nullptr ? count_keys(index_->tree(), kAllKeys, kNow) : 0;
  backend_ = &backend;
  index_ = std::move(loaded.index);
  revision_ = loaded.revision;
  finished_ = loaded.finished;
  scheduled_ = loaded.scheduled;
  compacted_ = std::max(finished_, scheduled_);
  if (options_.leases != nullptr) {
    for (const auto& [key, lease] : loaded.leases) options_.leases->attach(key, lease);
  }
  if (options_.metrics != nullptr) {
    options_.metrics->keys.add(count_keys(index_->tree(), kAllKeys, kNow) - keys_before);
  }
  auto replacement =
      std::make_shared<Compactor>(options_, backend, [this] { return store_view(); });
  {
    const MutexLock lock(compactor_mutex_);
    replacement.swap(compactor_);
  }
  show();
  if (left.empty() && scheduled_ > finished_) left.emplace_back();
  for (Compactor::Job& job : left) {
    if (compacted_ >= 0) {
      compactor()->schedule({compacted_, finished_, false, std::move(job.done)});
    } else if (job.done) {
      job.done();  // of what was never compacted nothing is left to remove
    }
  }
}

void MvccStore::show() {
  auto view =
      std::make_shared<const StoreView>(index_->publish(), revision_, compacted_, backend_->read());
  {
    const MutexLock lock(view_mutex_);
    view_.swap(view);
  }
  if (options_.metrics != nullptr) {
    options_.metrics->current_revision.set(static_cast<double>(revision_));
    options_.metrics->compact_revision.set(static_cast<double>(compacted_));
  }
}

std::vector<Change> MvccStore::publish() {
  CHECK_MSG(!in_txn_, "publish() within a transaction");
  if (!options_.wake_writer) run_writer_tasks();
  backend_->writer().end();
  show();
  if (batch_done_) {
    batch_done_ = false;
    compactor()->published();
  }
  for (Compactor::Job& job : jobs_) compactor()->schedule(std::move(job));
  jobs_.clear();
  return std::exchange(changes_, {});
}

Status MvccStore::compact(int64_t revision, UniqueFunction<void()> done) {
  CHECK(!in_txn_);
  if (revision <= compacted_) return etcd::errors::kCompacted.status();
  if (revision > revision_) return etcd::errors::kFutureRevision.status();
  jobs_.push_back({revision, compacted_, scheduled_ == finished_, std::move(done)});
  compacted_ = scheduled_ = revision;
  backend_->writer().put(Bucket::kMeta, schema::kScheduledCompaction,
                         RevisionKey(Revision{revision, 0}));
  return Status();
}

bool MvccStore::run_writer_tasks() {
  CHECK(!in_txn_);
  if (!compactor()->has_batch()) return false;
  std::optional<Compactor::Batch> batch = compactor()->take();
  if (!batch) return false;
  backend::Writer& writer = backend_->writer();
  const auto start = std::chrono::steady_clock::now();
  for (const Compactor::Batch::Row& row : batch->rows) {
    index_->compact_key(row.key, batch->revision);
  }
  const auto index_done = std::chrono::steady_clock::now();
  for (const Compactor::Batch::Row& row : batch->rows) {
    writer.remove(Bucket::kKey, RevisionKey(row.revision, row.tombstone));
  }
  if (options_.metrics != nullptr) {
    using Milliseconds = std::chrono::duration<double, std::milli>;
    options_.metrics->index_compaction_pause.observe(Milliseconds(index_done - start).count());
    options_.metrics->rows_compaction_pause.observe(
        Milliseconds(std::chrono::steady_clock::now() - index_done).count());
  }
  if (batch->last) {
    finished_ = batch->revision;
    writer.put(Bucket::kMeta, schema::kFinishedCompaction, RevisionKey(Revision{finished_, 0}));
  }
  batch_done_ = true;
  return true;
}

std::vector<HashResult> MvccStore::compaction_hashes() const {
  std::shared_ptr<Compactor> compactor;
  {
    const MutexLock lock(compactor_mutex_);
    compactor = compactor_;
  }
  return compactor->hashes();
}

}  // namespace gatehouse::mvcc
