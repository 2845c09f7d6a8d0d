// Withdrawal: the last calls for one lease of a process that stops.
//
//   grant a short lease ──> last_writes() (plan.h) ──> revoke the old lease
//
// After an error, the old lease is left to expire.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/unique_function.h"
#include "etcd/client/call.h"
#include "proxy/host/registration/plan.h"

namespace gatehouse::agent {

class Withdrawal {
 public:
  static constexpr uint64_t kCallTimeoutMs = 1000;

  struct Options {
    int64_t linger_s = 0;  // how long the wanted records stay; 0: not at all
    // From then on the lease may have expired, and its ID may be another client's.
    uint64_t revoke_before_ms = UINT64_MAX;
  };

  // `done` is called once, from a later turn. The references outlive it.
  Withdrawal(env::Executor& executor, rpc::CallTarget& members, const Records& records,
             const Options& options, UniqueFunction<void(const Status&)> done);

 private:
  void send_next();
  void note(const Status& status);
  void finish(const Status& status);

  env::Executor& executor_;
  const int64_t lease_;
  const Options options_;
  UniqueFunction<void(const Status&)> done_;
  std::vector<etcdserverpb::TxnRequest> writes_;  // that remain
  Status error_;                                  // the first
  client::SerialCaller caller_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
