#include "common/http/body_queue.h"

#include <algorithm>
#include <atomic>
#include <unordered_map>
#include <utility>

#include "common/base/check.h"
#include "common/codec/crc32c.h"

namespace gatehouse::http {
namespace {

// An idle loop keeps its spare pieces, so the loops that have any divide one allowance.
class SpareAllowance {
 public:
  SpareAllowance() { ++threads_; }
  ~SpareAllowance() { --threads_; }

  static size_t of_this_thread() {
    thread_local const SpareAllowance counted;
    return std::min(kPerThread, kPerProcess / threads_.load(std::memory_order_relaxed));
  }

 private:
  static constexpr size_t kPerThread = 64;
  static constexpr size_t kPerProcess = 192;
  static inline std::atomic<size_t> threads_{0};
};

size_t room_in(const std::string& piece) { return piece.capacity() - piece.size(); }

}  // namespace

// Empty, the one used last in front. The allocator is slow with many blocks of this size.
std::list<BodyQueue::Piece>& BodyQueue::spare_pieces() {
  thread_local std::list<Piece> spare;
  return spare;
}

std::shared_ptr<const BodyQueue::Piece> BodyQueue::share_block(std::string_view bytes) {
  constexpr size_t kMinSweptBlocks = 1024;
  thread_local std::unordered_map<uint32_t, std::weak_ptr<const Piece>> blocks;
  thread_local size_t sweep_at = kMinSweptBlocks;
  if (blocks.size() >= sweep_at) {
    std::erase_if(blocks, [](const auto& entry) { return entry.second.expired(); });
    sweep_at = std::max(kMinSweptBlocks, 2 * blocks.size());
  }
  std::weak_ptr<const Piece>& known = blocks[codec::crc32c(bytes)];
  std::shared_ptr<const Piece> block = known.lock();
  if (block == nullptr || block->own != bytes) {
    known = block = std::make_shared<Piece>(
        Piece{std::string(bytes), nullptr, client_memory::Hold(bytes.size())});
  }
  return block;
}

void BodyQueue::append_shared(std::string_view block) {
  size_ += block.size();
  pieces_.emplace_back().shared = share_block(block);
}

void BodyQueue::append_to_pieces(std::string_view bytes) {
  if (!pieces_.empty() && pieces_.back().shared == nullptr &&
      bytes.size() <= room_in(pieces_.back().own)) {
    pieces_.back().own.append(bytes);
    return;
  }
  if (pieces_.empty() && bytes.size() < kPieceBytes && client_memory::over_budget()) {
    return pieces_.push_back({std::string(bytes), nullptr, client_memory::Hold(bytes.size())});
  }
  const size_t copied = worth_sharing(bytes.size()) ? bytes.size() % kPieceBytes : bytes.size();
  copy_to_pieces(bytes.substr(0, copied));
  for (size_t at = copied; at < bytes.size(); at += kPieceBytes) {
    pieces_.emplace_back().shared = share_block(bytes.substr(at, kPieceBytes));
  }
}

void BodyQueue::copy_to_pieces(std::string_view bytes) {
  while (!bytes.empty()) {
    if (pieces_.empty() || pieces_.back().shared != nullptr || room_in(pieces_.back().own) == 0) {
      std::list<Piece>& spare = spare_pieces();
      if (spare.empty()) spare.emplace_front().own.reserve(kPieceBytes);
      pieces_.splice(pieces_.end(), spare, spare.begin());
      pieces_.back().hold.set(kPieceBytes);
    }
    const std::string_view part = bytes.substr(0, room_in(pieces_.back().own));
    pieces_.back().own.append(part);
    bytes.remove_prefix(part.size());
  }
}

void BodyQueue::adopt(std::string piece) {
  size_ += piece.size();
  client_memory::Hold hold(piece.capacity());
  pieces_.push_back({std::move(piece), nullptr, std::move(hold)});
}

void BodyQueue::take(size_t count, std::string& out) {
  CHECK(count <= size_);
  size_ -= count;
  while (count > 0) {
    const std::string& front = head_.empty() ? pieces_.front().bytes() : head_;
    const size_t part = std::min(count, front.size() - taken_);
    out.append(front, taken_, part);
    taken_ += part;
    count -= part;
    if (taken_ == front.size()) drop_front();
  }
}

void BodyQueue::drop_front() {
  taken_ = 0;
  if (!head_.empty()) return head_.clear();
  std::list<Piece>& spare = spare_pieces();
  if (pieces_.front().own.capacity() == kPieceBytes &&
      spare.size() < SpareAllowance::of_this_thread()) {
    pieces_.front().own.clear();
    pieces_.front().hold.set(0);
    spare.splice(spare.begin(), pieces_, pieces_.begin());
  } else {
    pieces_.pop_front();
  }
}

}  // namespace gatehouse::http
