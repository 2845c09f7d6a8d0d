// CallLimits: how many calls each member may have under way from this proxy
// (--max-requests-per-member; a circuit breaker in Envoy's words). Beyond it a member that is slow
// gets slower, and so do the clients of those that are not.
//
// Any thread; one for all loops, which it must outlive.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include "common/base/mutex.h"

namespace gatehouse::upstream {

class CallLimits {
 public:
  // Of one member.
  class Count {
   public:
    explicit Count(uint32_t most) : most_(most) {}
    void on_started() { under_way_.fetch_add(1, std::memory_order_relaxed); }
    void on_ended() { under_way_.fetch_sub(1, std::memory_order_relaxed); }
    // Loops that look at the same moment may go over the limit by one call each.
    bool full() const { return under_way_.load(std::memory_order_relaxed) >= most_; }

   private:
    const uint32_t most_;
    std::atomic<uint32_t> under_way_{0};
  };

  // At least 1.
  explicit CallLimits(uint32_t most) : most_(most) {}

  uint32_t most() const { return most_; }

  // Stays where it is.
  Count& of(const std::string& address) {
    const MutexLock lock(mutex_);
    return members_.try_emplace(address, most_).first->second;
  }

 private:
  const uint32_t most_;
  Mutex mutex_;
  std::map<std::string, Count> members_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::upstream
