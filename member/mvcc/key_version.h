// KeyVersion: one change of one key, as the index knows it; the versions of a key are linked from
// newest to oldest. Immutable; freed by free().
//
//   fields | links to older versions (not in the oldest) | the key's bytes
//
// Most keys have one version only, which has no links: 36 bytes beside the key.
//
// A deletion that follows a put is "short": 32 bytes, whatever the key. Its links take the place of
// the fields that only puts need, and it uses the key of the put.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string_view>

#include "common/base/check.h"
#include "common/base/prefetch.h"
#include "member/schema/revision.h"

namespace gatehouse::mvcc {

using schema::Revision;

class KeyVersion {
 public:
  static constexpr size_t kMaxKeyBytes = (size_t{1} << 30) - 1;

  // Version 0: a deletion. `older` is of the same key and below `modified`, or null.
  static const KeyVersion* make(std::string_view key, Revision modified, int64_t created,
                                int64_t version, const KeyVersion* older, uint32_t checksum = 0) {
    CHECK(key.size() <= kMaxKeyBytes && modified.sub >= 0 && modified.sub <= UINT32_MAX);
    const size_t head = older != nullptr ? kHeadBytes + sizeof(Links) : kFieldBytes;
    const bool is_short = version == 0 && older != nullptr && !older->deleted();
    KeyVersion* made = allocate(is_short ? kCommonBytes + sizeof(Links)
                                         : std::max(head + key.size(), sizeof(KeyVersion)));
    made->main_ = modified.main;
    made->sub_ = static_cast<uint32_t>(modified.sub);
    made->key_bytes_ = static_cast<uint32_t>(key.size());
    made->linked_ = older != nullptr;
    made->short_ = is_short;
    if (older != nullptr) made->link(older);
    if (is_short) return made;
    made->created_ = created;
    made->version_ = version;
    made->checksum_ = checksum;
    if (!key.empty()) {
      std::memcpy(const_cast<char*>(made->key_begin()), key.data(), key.size());
    }
    return made;
  }

  std::string_view key() const { return {(short_ ? older() : this)->key_begin(), key_bytes_}; }
  Revision modified() const { return {main_, sub_}; }
  int64_t main() const { return main_; }
  int64_t created() const { return short_ ? 0 : created_; }
  int64_t version() const { return short_ ? 0 : version_; }
  uint32_t checksum() const { return short_ ? 0 : checksum_; }  // CRC-32C of a put's record
  // Only before the version is published. Its record depends on the other fields.
  void set_checksum(uint32_t checksum) const { checksum_ = checksum; }
  bool deleted() const { return version() == 0; }
  const KeyVersion* older() const { return !linked_ ? nullptr : links()->older; }

  // Its fields and a key of usual length.
  [[gnu::always_inline]] void prefetch() const { prefetch_lines(this, 2 * kCacheLineBytes); }

  // The newest of this and the older ones with main <= `at`; null when all are above. O(log n).
  const KeyVersion* at(int64_t at) const {
    const KeyVersion* version = this;
    while (version->main_ > at) {
      if (!version->linked_) return nullptr;
      const KeyVersion* jump = version->links()->jump;
      version = jump->main_ > at ? jump : version->links()->older;
    }
    return version;
  }

 private:
  // `jump` leads far back, as in Myers' random-access stack ("An applicative random-access stack",
  // 1983): any version is O(log n) steps away, and no link ever changes.
  struct Links {
    const KeyVersion* older;
    const KeyVersion* jump;
  };
  static constexpr size_t kCommonBytes = 16;  // before created_
  static constexpr size_t kFieldBytes = 36;  // without depth_
  static constexpr size_t kHeadBytes = 40;

  KeyVersion() = default;

  // Not inlined, or GCC warns that a short version is smaller than the class.
  [[gnu::noinline]] static KeyVersion* allocate(size_t bytes) {
    void* memory = std::malloc(bytes);
    CHECK_MSG(memory != nullptr, "out of memory");
    return static_cast<KeyVersion*>(memory);
  }

  const Links* links() const {
    return reinterpret_cast<const Links*>(reinterpret_cast<const char*>(this) +
                                          (short_ ? kCommonBytes : kHeadBytes));
  }
  const char* key_begin() const {
    return reinterpret_cast<const char*>(this) +
           (!linked_ ? kFieldBytes : kHeadBytes + sizeof(Links));
  }

  // Whether the next two jumps from that depth are equally long. They are the last terms of the
  // depth as a sum of numbers 2^k - 1, so no version far back is fetched from memory to tell.
  static bool jumps_alike(uint32_t depth) {
    while (depth > 0) {
      const uint64_t term = std::bit_floor(uint64_t{depth} + 1) - 1;
      if (depth == 2 * term) return true;
      depth -= static_cast<uint32_t>(term);
    }
    return false;
  }

  uint32_t depth() const {
    if (!linked_) return 0;
    return short_ ? older()->depth() + 1 : depth_;
  }

  void link(const KeyVersion* older) {
    const uint32_t older_depth = older->depth();
    if (!short_) depth_ = older_depth + 1;
    *const_cast<Links*>(links()) = {
        older, jumps_alike(older_depth) ? older->links()->jump->links()->jump : older};
  }

  int64_t main_;
  uint32_t sub_;
  uint32_t key_bytes_ : 30;
  uint32_t linked_ : 1;
  uint32_t short_ : 1;
  int64_t created_;
  int64_t version_;
  mutable uint32_t checksum_;
  uint32_t depth_;  // how many older ones there are; only if linked_, else the key starts here
};

}  // namespace gatehouse::mvcc
