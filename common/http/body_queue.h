// BodyQueue: the body of a message on its way to frames or chunks. Unlike a SendBuffer it is not
// contiguous, so it can adopt a sender's strings and does not move what waits to the front.
//
// A short body is one string that is used again. Anything more waits in pieces which the queues of
// a thread share, so that a watch, open for days, keeps no memory of its longest backlog.
//
// Many watchers receive the same large events behind a few bytes of their own. A large append is
// therefore cut into blocks from its end, and the queues of a thread keep one copy of equal blocks.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/buffers.h"

namespace gatehouse::http {

class BodyQueue {
 public:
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
    const std::string& bytes() const { return shared != nullptr ? *shared : own; }

    std::string own;
    std::shared_ptr<const std::string> shared;
  };

  static std::list<Piece>& spare_pieces();
  void copy_to_pieces(std::string_view bytes);
  void append_to_pieces(std::string_view bytes);
  void drop_front();

  std::string head_;
  std::list<Piece> pieces_;  // what follows head_
  size_t taken_ = 0;         // of head_, or of the first piece if head_ is empty
  size_t size_ = 0;
};

}  // namespace gatehouse::http
