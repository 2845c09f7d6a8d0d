// MemoryBudget: bounds the memory of the responses that a process has to build whole.
//
// A request reserves its estimated size and waits until that fits. Clients take turns, and so do
// the connections of one client. The request whose turn it is cannot be overtaken, so large ones do
// not starve; one that exceeds the whole budget runs alone.
//
// Thread: any. Outlives its reservations.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"

namespace gatehouse::rpc {

class MemoryBudget {
 public:
  static constexpr size_t kMaxWaiting = 1024;
  static constexpr size_t kMaxWaitingPerClient = 256;

  struct Requester {
    std::string client;
    std::string connection;
  };

  // A place in the queue, and then the memory. Destroying it gives up either. Until its callback
  // has run, it belongs to the thread of its executor.
  class Reservation : public std::enable_shared_from_this<Reservation> {
   public:
    Reservation(MemoryBudget& budget, size_t bytes) : budget_(budget), bytes_(bytes) {}
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

    // Replaces the estimate of a granted reservation by the actual size. Never waits.
    void resize(size_t bytes);
    bool delays_others() const { return budget_.waiting() > 0; }

   private:
    friend class MemoryBudget;

    MemoryBudget& budget_;
    size_t bytes_;          // guarded by the budget's mutex
    bool granted_ = false;  // likewise
    Requester requester_;
    env::Executor* executor_ = nullptr;
    UniqueFunction<void()> on_granted_;
  };

  // 0 selects a sixteenth of the available memory, between 16 and 128 MiB.
  explicit MemoryBudget(size_t limit_bytes);

  // Calls `on_granted` in a later turn of `executor`, unless the reservation is destroyed first.
  // ResourceExhausted if the queue is full.
  Result<std::shared_ptr<Reservation>> reserve(Requester requester, size_t bytes,
                                               env::Executor& executor,
                                               UniqueFunction<void()> on_granted);
  // For optional uses. Null unless nobody waits and half of the budget remains free afterwards.
  std::shared_ptr<Reservation> try_reserve(size_t bytes);

  size_t limit_bytes() const { return limit_bytes_; }
  size_t used_bytes() const;
  size_t waiting() const;

 private:
  void grant_waiting() REQUIRES(mutex_);

  const size_t limit_bytes_;
  mutable Mutex mutex_;
  size_t used_bytes_ GUARDED_BY(mutex_) = 0;
  std::vector<Reservation*> queue_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::rpc
