// Typed unary calls that a server makes for itself.
//
// Thread: the target's.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "common/env/executor.h"
#include "common/rpc/typed.h"
#include "etcd/client/methods.h"

namespace gatehouse::client {

// `done(const rpc::CallResult&, const Response&)` runs in a later turn, unless the call is
// destroyed first. After an error the response is empty.
template <typename Request, typename Response, typename Done>
std::unique_ptr<rpc::ClientCall> call(rpc::CallTarget& target, Method<Request, Response> method,
                                      const rpc::CallOptions& options, const Request& request,
                                      Done done) {
  return rpc::call_unary_typed<Response>(target, method.path, options, request, std::move(done));
}

// Makes one call at a time. Starting another, or destroying the caller, cancels it. A transaction
// can be large, so it times out only when it is silent.
class SerialCaller {
 public:
  // The executor and the target outlive it.
  SerialCaller(env::Executor& executor, rpc::CallTarget& target, uint64_t timeout_ms)
      : executor_(executor), target_(target), timeout_ms_(timeout_ms) {}

  // `done(const Status&, const Response&)` runs in a later turn, and may start the next call.
  template <typename Request, typename Response, typename Done>
  void call(Method<Request, Response> method, const Request& request, Done done) {
    rpc::CallOptions options;
    if (std::string_view(method.path) == kTxn.path) {
      options.max_silence_ms = timeout_ms_;
    } else {
      options.deadline_ms = executor_.now_ms() + timeout_ms_;
    }
    call_ = client::call(
        target_, method, options, request,
        [this, done = std::move(done)](const rpc::CallResult& result, const Response& response) {
          executor_.destroy_later(std::move(call_));
          done(result.status, response);
        });
  }

  bool busy() const { return call_ != nullptr; }
  void cancel() { call_.reset(); }
  void set_timeout(uint64_t timeout_ms) { timeout_ms_ = timeout_ms; }

 private:
  env::Executor& executor_;
  rpc::CallTarget& target_;
  uint64_t timeout_ms_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::client
