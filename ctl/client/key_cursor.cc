#include "ctl/client/key_cursor.h"

#include <algorithm>
#include <bit>

#include "etcd/key_range.h"

namespace gatehouse::ctl {
namespace {

// The API limits pages by keys, so the limit follows the size of the previous page.
constexpr int64_t kMinPageKeys = 16;
constexpr int64_t kMaxPageKeys = 1024;
constexpr size_t kKeyPageBytes = size_t{4} << 20;
// A window is narrowed if the server counted more keys than this in it.
constexpr int64_t kMaxWindowKeys = 8 * kMaxPageKeys;

int64_t common_key_bits(std::string_view a, std::string_view b) {
  const auto [x, y] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  const int64_t bits = 8 * (x - a.begin());
  return x == a.end() || y == b.end() ? bits
                                      : bits + std::countl_zero(static_cast<uint8_t>(*x ^ *y));
}

// Treats the key as a binary fraction and adds one at that bit. The result is greater than the key,
// or empty after an overflow.
std::string add_key_bit(std::string key, int64_t bit) {
  key.resize(static_cast<size_t>(bit / 8 + 1));
  unsigned carry = 0x80U >> (bit % 8);
  for (auto at = key.rbegin(); at != key.rend() && carry != 0; ++at) {
    carry += static_cast<uint8_t>(*at);
    *at = static_cast<char>(carry);
    carry >>= 8;
  }
  if (carry != 0) key.clear();
  return key;
}

}  // namespace

KeyCursor::KeyCursor(ReadPage read, etcdserverpb::RangeRequest range, int64_t revision)
    : read_(std::move(read)), end_(range.range_end()), request_(std::move(range)) {
  request_.set_revision(revision);
  request_.set_limit(kMinPageKeys);
}

Result<const mvccpb::KeyValue*> KeyCursor::peek() {
  while (position_ == page_.kvs_size() && more_) {
    position_ = 0;
    page_.Clear();
    GATEHOUSE_RETURN_IF_ERROR(read_(request_, page_));
    if (page_.more() && page_.kvs().empty()) return internal_error("the server sent an empty page");
    more_ = page_.more() || request_.range_end() != end_;
    if (more_) prepare_next_request();
  }
  return position_ < page_.kvs_size() ? &page_.kvs(position_) : nullptr;
}

void KeyCursor::prepare_next_request() {
  request_.set_key(page_.more() ? page_.kvs().rbegin()->key() + '\0' : request_.range_end());
  if (page_.more() && page_.count() > kMaxWindowKeys) {
    window_bit_ = common_key_bits(page_.kvs(0).key(), request_.key()) - 1;
  }
  if (page_.kvs_size() < request_.limit() / 2) {
    window_bit_ = std::max<int64_t>(window_bit_ - ++sparse_pages_, -1);
  } else {
    sparse_pages_ = 0;
  }
  const std::string end = window_bit_ < 0 ? "" : add_key_bit(request_.key(), window_bit_);
  request_.set_range_end(etcd::KeyRange{request_.key(), end_}.contains(end) ? end : end_);
  if (page_.ByteSizeLong() >= kKeyPageBytes) {
    request_.set_limit(kMinPageKeys);
  } else if (page_.more()) {
    request_.set_limit(std::min(2 * request_.limit(), kMaxPageKeys));
  }
}

}  // namespace gatehouse::ctl
