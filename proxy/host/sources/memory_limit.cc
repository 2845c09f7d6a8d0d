#include "proxy/host/sources/memory_limit.h"

#include <algorithm>

namespace gatehouse::sources {

MemoryLimit::Share::Share(MemoryLimit& limit, std::function<void()> on_evicted)
    : limit_(limit), on_evicted_(std::move(on_evicted)) {
  limit_.shares_.push_back(this);
}

MemoryLimit::Share::~Share() {
  limit_.bytes_ -= bytes_;
  std::erase(limit_.shares_, this);
}

bool MemoryLimit::Share::resize(size_t bytes, bool may_evict) {
  if (limit_.bytes_ - bytes_ + bytes > limit_.max_bytes_) {
    // The total was within the limit, so one share that is larger than this one makes enough room.
    Share& largest = **std::ranges::max_element(limit_.shares_, {}, &Share::bytes_);
    if (!may_evict || largest.bytes_ <= bytes) return false;
    limit_.bytes_ -= std::exchange(largest.bytes_, 0);
    largest.on_evicted_();
  }
  limit_.bytes_ = limit_.bytes_ - std::exchange(bytes_, bytes) + bytes;
  return true;
}

}  // namespace gatehouse::sources
