// BodyQueue: the body of an HTTP/2 stream on its way to frames. Unlike a SendBuffer it is not
// contiguous, so it can adopt a sender's strings and does not move what waits to the front.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::http {

class BodyQueue {
 public:
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  void append(std::string_view bytes) {
    room_for(bytes.size()).append(bytes);
    size_ += bytes.size();
  }

  void adopt(std::string piece) {
    size_ += piece.size();
    later_.push_back(std::move(piece));
  }

  // Appends the first `count` bytes to `out` and forgets them.
  void take(size_t count, std::string& out) {
    CHECK(count <= size_);
    size_ -= count;
    while (count > 0) {
      const size_t part = std::min(count, first_.size() - taken_);
      out.append(first_, taken_, part);
      taken_ += part;
      count -= part;
      if (taken_ == first_.size()) next_piece();
    }
  }

  // For reuse: empty, and without the memory of an unusually large body.
  void reset() {
    later_.clear();
    spare_.clear();
    size_ = 0;
    clear_first(kKeptForNextStream);
  }

 private:
  static constexpr size_t kPieceBytes = size_t{64} * 1024;
  static constexpr size_t kSparePieces = 4;
  static constexpr size_t kKeptForNextStream = size_t{16} * 1024;
  // A watch keeps no memory of its largest answer.
  static constexpr size_t kKeptByOpenStream = size_t{1024} * 1024;

  // A backlog grows in pieces of one size: a string that doubles leaves its earlier homes resident.
  std::string& room_for(size_t bytes) {
    const bool fits = first_.size() + bytes <= std::max(first_.capacity(), kPieceBytes);
    if (later_.empty() && (fits || first_.empty())) return first_;
    if (later_.empty() || later_.back().size() + bytes > later_.back().capacity()) {
      if (spare_.empty()) spare_.emplace_back();
      later_.splice(later_.end(), spare_, spare_.begin());
      later_.back().reserve(std::max(bytes, kPieceBytes));
    }
    return later_.back();
  }

  void next_piece() {
    clear_first(kKeptByOpenStream);
    if (later_.empty()) return;
    first_.swap(later_.front());
    const size_t freed = later_.front().capacity();
    if (spare_.size() < kSparePieces && freed >= kPieceBytes && freed < 2 * kPieceBytes) {
      spare_.splice(spare_.begin(), later_, later_.begin());
    } else {
      later_.pop_front();
    }
  }

  void clear_first(size_t kept_bytes) {
    taken_ = 0;
    first_.clear();
    if (first_.capacity() > kept_bytes) first_.shrink_to_fit();
  }

  std::string first_;  // all there is of most bodies
  size_t taken_ = 0;   // of first_
  std::list<std::string> later_;
  std::list<std::string> spare_;  // empty pieces: the allocator is slow with this size
  size_t size_ = 0;
};

}  // namespace gatehouse::http
