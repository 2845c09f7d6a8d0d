// ParkedWatchers: the watchers of a stream that wait for its client, those longest there first.
// Linked through the watchers themselves: a client that cannot follow has thousands parked and
// given back for each write.
#pragma once

#include <cstddef>

#include "member/watch/watcher.h"

namespace gatehouse::watch {

class ParkedWatchers {
 public:
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // There is one.
  Watcher& front() const { return *first_; }

  // The watcher is not parked.
  void push_back(Watcher& watcher) {
    watcher.parked_before = last_;
    watcher.parked_after = nullptr;
    link_after(last_) = &watcher;
    last_ = &watcher;
    ++size_;
  }

  // It is parked here.
  void erase(const Watcher& watcher) {
    link_after(watcher.parked_before) = watcher.parked_after;
    link_before(watcher.parked_after) = watcher.parked_before;
    --size_;
  }

 private:
  Watcher*& link_after(Watcher* one) { return one != nullptr ? one->parked_after : first_; }
  Watcher*& link_before(Watcher* one) { return one != nullptr ? one->parked_before : last_; }

  Watcher* first_ = nullptr;
  Watcher* last_ = nullptr;
  size_t size_ = 0;
};

}  // namespace gatehouse::watch
