// MemoryLimit: one limit for all prefixes that the host follows. When they exceed it together, the
// largest has to go, so that it fails alone.
//
// No I/O. Thread: any one.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

namespace gatehouse::sources {

class MemoryLimit {
 public:
  // What one prefix takes.
  class Share {
   public:
    // `on_evicted` is called from within another share's resize(), after which this one is empty.
    // It must not create or destroy a share. The limit outlives it.
    Share(MemoryLimit& limit, std::function<void()> on_evicted);
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    size_t bytes() const { return bytes_; }
    // If it `may_evict`, larger shares make room. Returns false, and leaves the share unchanged, if
    // there is still too little.
    bool resize(size_t bytes, bool may_evict = true);

   private:
    MemoryLimit& limit_;
    const std::function<void()> on_evicted_;
    size_t bytes_ = 0;
  };

  explicit MemoryLimit(size_t max_bytes) : max_bytes_(max_bytes) {}

  size_t max_bytes() const { return max_bytes_; }

 private:
  const size_t max_bytes_;
  size_t bytes_ = 0;
  std::vector<Share*> shares_;
};

}  // namespace gatehouse::sources
