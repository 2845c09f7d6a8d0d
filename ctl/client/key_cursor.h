// KeyCursor: iterates over a key range, one page at a time.
//
// For each page, a server counts all keys up to the end of the request, which would make a long
// range take quadratic time. Requests therefore cover only a window, whose width follows the
// density of the keys. Windows are adjacent, so their width never affects the result.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class KeyCursor {
 public:
  using ReadPage =
      std::function<Status(const etcdserverpb::RangeRequest&, etcdserverpb::RangeResponse&)>;

  KeyCursor(ReadPage read, etcdserverpb::RangeRequest range, int64_t revision);

  // The current pair, or null at the end. Valid until the first peek() after next().
  Result<const mvccpb::KeyValue*> peek();
  void next() { ++position_; }

 private:
  void prepare_next_request();

  const ReadPage read_;
  const std::string end_;
  etcdserverpb::RangeRequest request_;
  etcdserverpb::RangeResponse page_;
  int position_ = 0;
  bool more_ = true;
  int64_t window_bit_ = -1;   // the width, as a bit position in a key; negative: unlimited
  int64_t sparse_pages_ = 0;  // consecutive
};

}  // namespace gatehouse::ctl
