// Lifetime: guards callbacks that may outlive their owner. The owner holds it as a data member:
//
//   pool.run(executor, work, lifetime_.guard([this] { on_done(); }));
//
// Threads: the Lifetime is used and destroyed, and the result of guard() is called, on the owner's
// thread only. A guard is not a lock: it does not keep the owner alive while a callback runs. Other
// threads call the result of guard_on(). All results may be copied and destroyed on any thread, if
// their captures allow it.
//
// Callbacks remain live while the body of the owner's destructor runs. A destructor that can
// trigger one calls cancel() first. Nothing is allocated until the first use.
#pragma once

#include <memory>
#include <utility>

#include "common/env/executor.h"

namespace gatehouse::env {

class Lifetime {
 public:
  class Observer {
   public:
    // Any thread, for example to abandon background work. Only on the owner's thread does false
    // mean that the owner may be used.
    bool expired() const { return token_.expired(); }

   private:
    friend class Lifetime;
    std::weak_ptr<const bool> token_;
  };

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // Expires all existing guards and observers, as destruction does. Later ones are not affected.
  void cancel() { token_.reset(); }

  Observer observe() {
    if (token_ == nullptr) token_ = std::make_shared<bool>();
    Observer observer;
    observer.token_ = token_;
    return observer;
  }

  // Wraps `callback` so that it does nothing once expired. Expiry does not release its captures.
  template <typename Callback>
  auto guard(Callback callback) {
    return [owner = observe(), callback = std::move(callback)](auto&&... args) mutable -> void {
      if (!owner.expired()) callback(std::forward<decltype(args)>(args)...);
    };
  }

  // As guard(), but callable from any thread: each call posts a copy of `callback`, with the
  // arguments, to the owner's `executor`, which must outlive the calls.
  template <typename Callback>
  auto guard_on(Executor& executor, Callback callback) {
    return [&executor, guarded = guard(std::move(callback))](auto... args) -> void {
      executor.post(
          [task = guarded, ... values = std::move(args)]() mutable { task(std::move(values)...); });
    };
  }

 private:
  std::shared_ptr<const bool> token_;
};

}  // namespace gatehouse::env
