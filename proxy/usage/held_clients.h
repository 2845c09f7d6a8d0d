// HeldClients: finds out which clients wait in the queues of a route's event loops. Only its own
// loop may read a queue, so each loop is asked and answers in a later turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "proxy/upstream/call_queue.h"

namespace gatehouse::usage {

class HeldClients {
 public:
  struct Row {
    std::string client;
    queue::Kind kind;
    size_t calls;
    uint64_t longest_wait_us;
  };
  using Reply = std::function<void(std::vector<Row> rows)>;

  // Makes one loop's queue visible while it exists. Thread: the executor's.
  class Loop {
   public:
    // `queue` must be valid in every turn of `executor` until this is destroyed.
    Loop(std::shared_ptr<HeldClients> all, env::Executor& executor,
         const upstream::CallQueue& queue);
    ~Loop();
    Loop(const Loop&) = delete;
    Loop& operator=(const Loop&) = delete;

    // Returns the number of loops, including this one. Each calls a copy of `reply` once, on its
    // own thread, unless it stops first.
    size_t ask_all(const Reply& reply) const;

   private:
    const std::shared_ptr<HeldClients> all_;
    env::Lifetime lifetime_;
    const std::function<void(Reply reply)> ask_;  // any thread
  };

 private:
  Mutex mutex_;
  std::vector<const Loop*> loops_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::usage
