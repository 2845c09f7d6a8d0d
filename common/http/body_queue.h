// BodyQueue: the body of a message on its way to frames or chunks. Unlike a SendBuffer it is not
// contiguous, so it can adopt a sender's strings and does not move what waits to the front.
//
// A short body is one string that is used again. Anything more waits in pieces which the queues of
// a thread share, so that a watch, open for days, keeps no memory of its longest backlog.
//
// Many watchers receive the same large events behind a few bytes of their own. A large append is
// therefore cut into blocks from its end, and the queues of a thread keep one copy of equal blocks.
//
// Pieces count as client memory, a shared block once.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/buffers.h"
#include "common/base/client_memory.h"

namespace gatehouse::http {

class BodyQueue {
 public:
  // With a string's closing zero, one of the allocator's sizes.
  static constexpr size_t kPieceBytes = size_t{32} * 1024 - 1;

  // Whether sharing the blocks of a message of this size is worth comparing them.
  static bool worth_sharing(size_t bytes) {
    return bytes > kPieceBytes && (bytes > 8 * (kPieceBytes + 1) || client_memory::over_budget());
  }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

  void append(std::string_view bytes) {
    size_ += bytes.size();
    if (pieces_.empty() && head_.size() + bytes.size() <= kIdleBufferBytes) {
      head_.append(bytes);
    } else {
      append_to_pieces(bytes);
    }
  }

  void adopt(std::string piece);
  // Appends one block, of which the thread's queues keep one copy.
  void append_shared(std::string_view block);

  // Appends the first `count` bytes to `out` and forgets them.
  void take(size_t count, std::string& out);

  void reset() {
    head_.clear();
    pieces_.clear();
    taken_ = 0;
    size_ = 0;
  }

 private:
  struct Piece {
    const std::string& bytes() const { return shared != nullptr ? shared->own : own; }

    std::string own;
    std::shared_ptr<const Piece> shared;
    client_memory::Hold hold;  // of `own`, unless the piece is spare
  };

  static std::list<Piece>& spare_pieces();
  static std::shared_ptr<const Piece> share_block(std::string_view bytes);
  void copy_to_pieces(std::string_view bytes);
  void append_to_pieces(std::string_view bytes);
  void drop_front();

  std::string head_;
  std::list<Piece> pieces_;  // what follows head_
  size_t taken_ = 0;         // of head_, or of the first piece if head_ is empty
  size_t size_ = 0;
};

}  // namespace gatehouse::http
