// KeyCursor: iterates over a key range, one page at a time.
#pragma once

#include <algorithm>
#include <functional>

#include "common/base/result.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class KeyCursor {
 public:
  using ReadPage =
      std::function<Status(const etcdserverpb::RangeRequest&, etcdserverpb::RangeResponse&)>;

  KeyCursor(ReadPage read, etcdserverpb::RangeRequest range, int64_t revision)
      : read_(std::move(read)), request_(std::move(range)) {
    request_.set_revision(revision);
    request_.set_limit(kMinPageKeys);
    page_.set_more(true);
  }

  // The current pair, or null at the end. Valid until the first peek() after next().
  Result<const mvccpb::KeyValue*> peek() {
    if (position_ == page_.kvs_size() && page_.more()) GATEHOUSE_RETURN_IF_ERROR(read_page());
    return position_ < page_.kvs_size() ? &page_.kvs(position_) : nullptr;
  }
  void next() { ++position_; }

 private:
  // The API limits pages by keys, so the limit follows the size of the previous page.
  static constexpr int64_t kMinPageKeys = 16;
  static constexpr int64_t kMaxPageKeys = 1024;
  static constexpr size_t kPageBytes = size_t{4} << 20;

  Status read_page() {
    if (position_ > 0) {
      const int64_t limit = page_.ByteSizeLong() < kPageBytes ? 2 * request_.limit() : kMinPageKeys;
      request_.set_limit(std::min(limit, kMaxPageKeys));
      request_.set_key(page_.kvs(position_ - 1).key() + '\0');
    }
    position_ = 0;
    page_.Clear();
    return read_(request_, page_);
  }

  const ReadPage read_;
  etcdserverpb::RangeRequest request_;
  etcdserverpb::RangeResponse page_;
  int position_ = 0;
};

}  // namespace gatehouse::ctl
