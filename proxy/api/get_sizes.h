// GetSizes: how large the answers to gets have lately been, by directory and credentials.
//
// A get shares a call only where they have been small. A large value would delay the other gets of
// its call, and a refusal would fail them. So the first gets of a directory are forwarded singly.
//
// Pure; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "common/rpc/metadata.h"
#include "etcd/access/credentials.h"
#include "proxy/queue/demand.h"

namespace gatehouse::proxy::api {

class GetSizes {
 public:
  static constexpr size_t kMaxSharedBytes = size_t{16} << 10;
  // An answer counts for at least this long, however many smaller ones follow.
  static constexpr uint64_t kMemoryMs = 60'000;

  // Names the directory of `key`, as the queue defines it, for these credentials.
  static size_t subject_of(std::string_view key, const rpc::Metadata& metadata) {
    const std::hash<std::string_view> hash;
    size_t subject = hash(queue::directory_of(key, 2));
    for (const auto& [name, value] : metadata) {
      if (etcd::is_credential(name)) subject = subject * 31 + hash(value);
    }
    return subject;
  }

  // The size of the largest recent answer, if that was small.
  std::optional<size_t> expected(size_t subject) const {
    const Slot& slot = slots_[subject % kSlots];
    return slot.subject == subject && slot.bytes <= kMaxSharedBytes ? std::optional(slot.bytes)
                                                                    : std::nullopt;
  }

  void note_answer(size_t subject, size_t bytes, uint64_t now_ms) {
    bytes = std::min(bytes, kLarge);
    Slot& slot = slots_[subject % kSlots];
    if (slot.subject != subject || bytes >= slot.bytes || now_ms >= slot.until_ms) {
      slot = {subject, bytes, now_ms + kMemoryMs};
    }
  }
  void note_refusal(size_t subject, uint64_t now_ms) { note_answer(subject, kLarge, now_ms); }

 private:
  static constexpr size_t kLarge = kMaxSharedBytes + 1;
  static constexpr size_t kSlots = 4096;  // a subject replaces any other in its slot

  struct Slot {
    size_t subject = 0;
    size_t bytes = kLarge;
    uint64_t until_ms = 0;
  };

  std::vector<Slot> slots_ = std::vector<Slot>(kSlots);
};

}  // namespace gatehouse::proxy::api
