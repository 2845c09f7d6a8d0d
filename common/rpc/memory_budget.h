// MemoryBudget: bounds the working memory of large sorts, or of large writes. A reservation ends
// with the work, so no request waits here for another client to read.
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

#include "common/base/client_memory.h"
#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"

namespace gatehouse::rpc {

class MemoryBudget {
 public:
  static constexpr size_t kMaxWaiting = 8192;
  static constexpr size_t kMaxWaitingPerClient = 4096;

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

   private:
    friend class MemoryBudget;

    MemoryBudget& budget_;
    const size_t bytes_;
    bool granted_ = false;  // guarded by the budget's mutex
    Requester requester_;
    env::Executor* executor_ = nullptr;
    UniqueFunction<void()> on_granted_;
  };

  explicit MemoryBudget(size_t limit_bytes) : limit_bytes_(limit_bytes) {}

  // Calls `on_granted` in a later turn of `executor`, unless the reservation is destroyed first.
  // ResourceExhausted if the queue is full.
  Result<std::shared_ptr<Reservation>> reserve(Requester requester, size_t bytes,
                                               env::Executor& executor,
                                               UniqueFunction<void()> on_granted);

  size_t used_bytes() const;
  size_t waiting() const;

 private:
  void grant_waiting() REQUIRES(mutex_);

  const size_t limit_bytes_;
  mutable Mutex mutex_;
  size_t used_bytes_ GUARDED_BY(mutex_) = 0;
  client_memory::Hold memory_ GUARDED_BY(mutex_);
  std::vector<Reservation*> queue_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::rpc
