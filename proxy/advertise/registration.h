// Registration: this proxy's record in the cluster, under a lease that it keeps alive
// (--resolver-prefix, --resolver-ttl). A lease that is lost is replaced, at most once a second.
// etcd's proxy leaves its record behind until the lease ends; withdraw() takes it away.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "etcd/client/call.h"

namespace gatehouse::advertise {

class Registration {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kWithdrawMs = 1000;

  struct Options {
    std::string prefix;
    std::string address;  // --advertise-client-url
    std::string host_name;
    int64_t ttl_s = 0;
  };

  // `members` may send a call twice: a surplus lease expires. The references outlive it.
  Registration(env::Executor& executor, rpc::CallTarget& members, Options options,
               log::Logger logger);

  // Once; `done` from a later turn, when the record is gone or kWithdrawMs have passed.
  void withdraw(UniqueFunction<void()> done);

 private:
  void grant();
  void put();
  void renew();
  void fail(std::string_view what, const Status& why);

  env::Executor& executor_;
  const Options options_;
  const log::Logger logger_;
  int64_t lease_ = 0;  // 0: none
  bool written_ = false;  // on that lease
  bool withdrawn_ = false;
  client::SerialCaller caller_;
  env::Timer timer_;
  void (Registration::*next_)() = &Registration::grant;  // when timer_ fires
  UniqueFunction<void()> done_;
};

}  // namespace gatehouse::advertise
