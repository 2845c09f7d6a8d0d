// Login: exchanges a name and password for a token, with one Authenticate call that any number of
// requests can wait for. Members and proxies log in only through this class.
//
// Thread: the target's.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"

namespace gatehouse::etcd {

class Login {
 public:
  // The token is empty if authentication is disabled. Waiters get it as the callback leaves it.
  // The callback must not destroy the login.
  using Done = UniqueFunction<void(Result<std::string>& token, rpc::Executed executed)>;

  // `options` must not carry credentials. Destroying the login cancels the call.
  Login(rpc::CallTarget& target, const rpc::CallOptions& options, const std::string& name,
        const std::string& password, Done done);
  Login(const Login&) = delete;
  Login& operator=(const Login&) = delete;

  bool in_flight() const { return !token_; }

  // Keeps a login alive while one request waits for it.
  class Waiter {
   public:
    // `ended` runs in a later turn than wait(), and calls take().
    Waiter(env::Executor& executor, UniqueFunction<void()> ended)
        : ended_(executor, std::move(ended)) {}
    ~Waiter();

    // For one login at a time, which is in flight.
    void wait(std::shared_ptr<Login> login);
    void give_up_after(uint64_t delay_ms) { ended_.arm(delay_ms); }
    // DeadlineExceeded if the waiter has given up.
    Result<std::string> take();

   private:
    env::Timer ended_;
    std::shared_ptr<Login> login_;
    std::list<env::Timer*>::iterator place_;
  };

 private:
  std::optional<Result<std::string>> token_;
  std::list<env::Timer*> waiters_;  // in order of arrival, which keeps simulations repeatable
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::etcd
