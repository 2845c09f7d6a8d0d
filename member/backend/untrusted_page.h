// UntrustedPage: a page of the mapped file whose checksum was not verified. Whatever its bytes
// are, and even if they change, all accesses and all returned views stay within the pages in use.
// The results may be wrong, and the caller must verify them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "member/backend/page.h"

namespace gatehouse::backend {

class UntrustedPage {
 public:
  UntrustedPage() = default;
  // `bytes` starts with the page and has at least its header.
  explicit UntrustedPage(std::string_view bytes) : bytes_(bytes) {}

  const char* base() const { return bytes_.data(); }
  bool is_leaf() const { return PageView(base()).is_leaf(); }
  bool has_overflow() const { return PageView(base()).overflow() != 0; }
  // With its overflow pages.
  std::string_view run(size_t page_bytes) const {
    return bytes_.substr(0, (size_t{PageView(base()).overflow()} + 1) * page_bytes);
  }
  uint32_t count() const {
    const size_t room = (bytes_.size() - kHeaderBytes) / kElementBytes;
    return static_cast<uint32_t>(std::min<size_t>(PageView(base()).count(), room));
  }

  // As in PageView. `i` is below a result of count().
  std::string_view key(uint32_t i) const { return slice(at(i) + field(i, 4), field(i, 8)); }
  std::string_view value(uint32_t i) const {
    return slice(at(i) + field(i, 4) + field(i, 8), field(i, 12));
  }
  std::string_view separator(uint32_t i) const { return slice(at(i) + field(i, 0), field(i, 4)); }
  PageId child(uint32_t i) const { return load<uint64_t>(base() + at(i) + 8); }

  uint32_t lower_bound(std::string_view wanted) const {
    return search_keys<false>(0, count(), wanted, [this](uint32_t i) { return key(i); });
  }
  uint32_t child_index(std::string_view wanted) const {
    const auto key_at = [this](uint32_t i) { return separator(i); };
    return search_keys<true>(1, std::max(count(), 1U), wanted, key_at) - 1;
  }

 private:
  static uint64_t at(uint32_t i) { return kHeaderBytes + uint64_t{kElementBytes} * i; }
  uint64_t field(uint32_t i, size_t offset) const {
    return load<uint32_t>(base() + at(i) + offset);
  }
  std::string_view slice(uint64_t offset, uint64_t size) const {
    if (offset + size > bytes_.size()) return {};
    return {base() + offset, size};
  }

  std::string_view bytes_;
};

}  // namespace gatehouse::backend
