#include "common/http/body_queue.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::http {
namespace {

// With a string's closing zero, one of the allocator's sizes.
constexpr size_t kPieceBytes = size_t{32} * 1024 - 1;
constexpr size_t kMaxSparePieces = 64;

// Empty, the one used last in front. The allocator is slow with many blocks of this size.
std::list<std::string>& spare_pieces() {
  thread_local std::list<std::string> spare;
  return spare;
}

size_t room_in(const std::string& piece) { return piece.capacity() - piece.size(); }

}  // namespace

void BodyQueue::append_to_pieces(std::string_view bytes) {
  while (!bytes.empty()) {
    if (pieces_.empty() || room_in(pieces_.back()) == 0) {
      std::list<std::string>& spare = spare_pieces();
      if (spare.empty()) spare.emplace_front().reserve(kPieceBytes);
      pieces_.splice(pieces_.end(), spare, spare.begin());
    }
    const std::string_view part = bytes.substr(0, room_in(pieces_.back()));
    pieces_.back().append(part);
    bytes.remove_prefix(part.size());
  }
}

void BodyQueue::adopt(std::string piece) {
  size_ += piece.size();
  pieces_.push_back(std::move(piece));
}

void BodyQueue::take(size_t count, std::string& out) {
  CHECK(count <= size_);
  size_ -= count;
  while (count > 0) {
    const std::string& front = head_.empty() ? pieces_.front() : head_;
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
  std::list<std::string>& spare = spare_pieces();
  if (pieces_.front().capacity() == kPieceBytes && spare.size() < kMaxSparePieces) {
    pieces_.front().clear();
    spare.splice(spare.begin(), pieces_, pieces_.begin());
  } else {
    pieces_.pop_front();
  }
}

}  // namespace gatehouse::http
