#include "member/api/point_reads.h"

#include <algorithm>
#include <array>
#include <memory>
#include <span>
#include <utility>

#include "common/base/buffers.h"
#include "common/base/check.h"

namespace gatehouse::api {
namespace {

constexpr size_t kKeptScratchBytes = size_t{64} * 1024;

}  // namespace

PointReads::Read::~Read() {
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
  reads_.clear();
  keys_.clear();
  recycle_buffer(scratch_, kKeptScratchBytes);
}

void PointReads::look_up(size_t first, size_t count) {
  // A copy: the cache lets go of it when one who is told asks for a newer view.
  const std::shared_ptr<const mvcc::View> view = views_.get();
  std::array<std::string_view, mvcc::View::kKeysAtOnce> records;
  const uint64_t began_us = executor_.now_us();
  const bool intact =
      view->newest_records(std::span(keys_).subspan(first, count), std::span(records).first(count));
  const uint64_t ended_us = executor_.now_us();
  for (size_t i = 0; i < count; ++i) {
    Read* const read = std::exchange(reads_[first + i], nullptr);
    if (read == nullptr) continue;
    read->owner_ = nullptr;
    scratch_.clear();
    read->on_read({view->revision(), records[i], began_us, ended_us, scratch_, intact});
  }
}

}  // namespace gatehouse::api
