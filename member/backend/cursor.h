// Cursor: pairs of one tree in order. The state must outlive it. For one thread.
//
// It works on verified copies of the pages. Keys and values are valid until it moves.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "member/backend/image.h"

namespace gatehouse::backend {

class Cursor {
 public:
  Cursor(const TreeState& state, const BucketRoot& bucket);
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;

  void seek(std::string_view key);  // to the first pair whose key is not below
  void next();
  bool valid() const { return valid_; }
  // An error if it became invalid at a damaged page rather than at the end.
  const Status& status() const { return status_; }
  std::string_view key() const { return leaf_.key(index_); }
  std::string_view value() const { return leaf_.value(index_); }
  uint32_t flags() const { return leaf_.pair_flags(index_); }

  // Both valid, in states of one file that are both kept. If they stand at the same place of the
  // same page, moves both past the largest subtree that they share there.
  bool skip_shared(Cursor& other);

 private:
  static constexpr size_t kMaxDepth = 40;  // more than validate() lets through

  struct Level {
    PageView page;
    uint32_t index;
  };

  bool descend(PageId id, std::string_view key);
  void next_leaf();

  const TreeState& state_;
  const BucketRoot bucket_;
  Status status_;
  std::array<std::string, kMaxDepth + 1> copies_;  // by depth
  std::array<Level, kMaxDepth> branches_;
  size_t depth_ = 0;
  PageView leaf_;
  uint32_t index_ = 0;
  bool valid_ = false;
};

}  // namespace gatehouse::backend
