#include "member/api/point_reads.h"

#include <algorithm>
#include <array>
#include <memory>
#include <span>
#include <utility>

#include "common/base/buffers.h"
#include "common/base/check.h"
#include "member/backend/cache_only.h"

namespace gatehouse::api {
namespace {

constexpr size_t kKeptScratchBytes = size_t{64} * 1024;
constexpr size_t kMaxCopiedRecordBytes = size_t{16} * 1024;

}  // namespace

// Its reads own it, so it is dropped from the queue with the last of them.
struct PointReads::DiskBatch {
  std::vector<Read*> reads;  // null: it has gone; for the loop's thread only
  std::vector<std::string> keys;
  std::shared_ptr<const mvcc::View> view;
  std::array<std::string_view, mvcc::View::kKeysAtOnce> records;
  std::array<std::string, mvcc::View::kKeysAtOnce> copies;  // of the small records
  bool intact = false;
};

PointReads::Read::~Read() {
  if (batch_ != nullptr) batch_->reads[place_] = nullptr;
  if (owner_ == nullptr) return;
  owner_->reads_[place_] = nullptr;
  owner_->keys_[place_] = {};
}

PointReads::~PointReads() {
  CHECK(std::ranges::all_of(reads_, [](const Read* read) { return read == nullptr; }));
}

void PointReads::add(Read& read, std::string_view key) {
  CHECK(read.owner_ == nullptr);
  read.owner_ = this;
  read.place_ = reads_.size();
  reads_.push_back(&read);
  keys_.push_back(key);
  executor_.at_turn_end(*this);
}

void PointReads::on_turn_end() {
  // Who is told may add more.
  for (size_t first = 0; first < reads_.size();) {
    const size_t count = std::min(reads_.size() - first, mvcc::View::kKeysAtOnce);
    look_up(first, count);
    first += count;
  }
  if (deferred_ != nullptr) read_from_disk();
  reads_.clear();
  keys_.clear();
  recycle_buffer(scratch_, kKeptScratchBytes);
}

void PointReads::look_up(size_t first, size_t count) {
  // A copy: the cache lets go of it when one who is told asks for a newer view.
  const std::shared_ptr<const mvcc::View> view = views_.get();
  std::array<std::string_view, mvcc::View::kKeysAtOnce> records;
  const uint64_t began_us = executor_.now_us();
  const std::optional<bool> intact = backend::if_cached([&] {
    return view->newest_records(std::span(keys_).subspan(first, count),
                                std::span(records).first(count));
  });
  if (!intact.has_value()) {
    if (count == 1) return defer(first);
    for (size_t i = 0; i < count; ++i) look_up(first + i, 1);
    return;
  }
  const uint64_t ended_us = executor_.now_us();
  for (size_t i = 0; i < count; ++i) {
    Read* const read = std::exchange(reads_[first + i], nullptr);
    if (read == nullptr) continue;
    read->owner_ = nullptr;
    scratch_.clear();
    read->on_read({view->revision(), records[i], began_us, ended_us, scratch_, *intact});
  }
}

void PointReads::defer(size_t place) {
  Read* const read = std::exchange(reads_[place], nullptr);
  if (read == nullptr) return;
  if (deferred_ == nullptr) deferred_ = std::make_shared<DiskBatch>();
  read->owner_ = nullptr;
  read->batch_ = deferred_;
  read->place_ = deferred_->reads.size();
  deferred_->reads.push_back(read);
  deferred_->keys.emplace_back(keys_[place]);
  if (deferred_->reads.size() == mvcc::View::kKeysAtOnce) read_from_disk();
}

void PointReads::read_from_disk() {
  deferred_->view = views_.get();
  const std::weak_ptr<DiskBatch> weak = std::exchange(deferred_, nullptr);
  const auto load = [weak] {
    const std::shared_ptr<DiskBatch> batch = weak.lock();
    if (batch == nullptr) return;
    const std::vector<std::string_view> keys(batch->keys.begin(), batch->keys.end());
    batch->intact = batch->view->newest_records(keys, std::span(batch->records).first(keys.size()));
    // The pages may be evicted again before the loop answers.
    for (size_t i = 0; i < keys.size(); ++i) {
      std::string_view& record = batch->records[i];
      if (record.size() <= kMaxCopiedRecordBytes) record = batch->copies[i].assign(record);
    }
  };
  const auto answer = [weak, &executor = executor_, began_us = executor_.now_us()] {
    const std::shared_ptr<DiskBatch> batch = weak.lock();
    if (batch == nullptr) return;
    const uint64_t ended_us = executor.now_us();
    std::string scratch;
    for (size_t i = 0; i < batch->reads.size(); ++i) {
      Read* const read = batch->reads[i];
      if (read == nullptr) continue;
      read->batch_ = nullptr;
      scratch.clear();
      read->on_read(
          {batch->view->revision(), batch->records[i], began_us, ended_us, scratch, batch->intact});
    }
  };
  disk_reads_.run(executor_, load, answer);
}

}  // namespace gatehouse::api
