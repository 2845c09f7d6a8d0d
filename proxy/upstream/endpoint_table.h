// EndpointTable: the one EndpointList of a route, shared by all loops.
//
// Each loop works from a copy. Before it sends a request, it compares version() with that of its
// copy, so a request takes no lock, and none follows a choice that another loop has replaced.
//
// Thread: any.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "proxy/upstream/endpoint_list.h"

namespace gatehouse::upstream {

class EndpointTable {
 public:
  // Grows with every change.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }

  // Returns the version of the copy.
  uint64_t copy_to(EndpointList& copy) const {
    const MutexLock lock(mutex_);
    copy = list_;
    return version();
  }

  // Runs `edit` on the list, under the lock, and notifies all subscribers but `editor`.
  template <typename Edit>
  void change(const void* editor, uint64_t now_ms, Edit edit) {
    const MutexLock lock(mutex_);
    edit(list_);
    list_.settle(now_ms);
    version_.fetch_add(1, std::memory_order_release);
    for (const auto& [subscriber, notify] : subscribers_) {
      if (subscriber != editor) notify();
    }
  }

  // `notify` runs on the editor's thread and under the lock, so it may only post a task.
  void subscribe(const void* subscriber, std::function<void()> notify) {
    const MutexLock lock(mutex_);
    subscribers_.emplace_back(subscriber, std::move(notify));
  }
  void unsubscribe(const void* subscriber) {
    const MutexLock lock(mutex_);
    std::erase_if(subscribers_,
                  [subscriber](const auto& each) { return each.first == subscriber; });
  }

 private:
  mutable Mutex mutex_;
  EndpointList list_ GUARDED_BY(mutex_);
  std::vector<std::pair<const void*, std::function<void()>>> subscribers_ GUARDED_BY(mutex_);
  std::atomic<uint64_t> version_{0};
};

}  // namespace gatehouse::upstream
