// SimBackgroundPool: does the work at once, in the caller's place, so that a run depends on no
// thread.
#pragma once

#include <functional>
#include <utility>

#include "common/env/background_pool.h"

namespace gatehouse::env {

class SimBackgroundPool final : public BackgroundPool {
 public:
  void run(Executor& executor, std::function<void()> work, std::function<void()> then) override {
    work();
    executor.post(std::move(then));
  }
};

}  // namespace gatehouse::env
