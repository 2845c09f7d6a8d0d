// AuthRevision: keeps the voucher's revision of users and roles equal to the members'. They refuse
// a signed token that holds any other.
//
//   verify   an empty transaction with a token of the known revision. It needs no permission and
//            writes nothing, and fails if the revision or the key is wrong
//   ask      AuthStatus, if the members withstand it. etcd 3.6 reserves it for root
//   search   otherwise: a read by a user who does not exist is refused as too old below the current
//            revision and for lack of permission from it on, so bisection finds the revision
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"
#include "proxy/identity/voucher.h"

namespace gatehouse::identity {

class AuthRevision {
 public:
  static constexpr uint64_t kPollMs = 1000;

  // `members` must add no credentials to a call. One instance per voucher `polls`. All references
  // outlive it.
  AuthRevision(env::Executor& executor, Voucher& voucher, rpc::CallTarget& members,
               log::Logger logger, bool polls, UniqueFunction<bool()> withstands_auth_status);

  // Calls `done` when an update that began no earlier than now has succeeded or failed.
  void update(UniqueFunction<void()> done);

 private:
  static constexpr uint64_t kTimeoutMs = 3000;

  // Starts an update unless one is running.
  void verify();
  void ask();
  // The revision is above `too_old`, and at most `accepted` unless that is 0.
  void search(uint64_t too_old, uint64_t accepted);
  void finish(const Status& status);
  rpc::CallOptions options_with(std::string token) const;

  env::Executor& executor_;
  Voucher& voucher_;
  rpc::CallTarget& members_;
  const log::Logger logger_;
  const bool polls_;
  UniqueFunction<bool()> withstands_auth_status_;
  bool key_refused_ = false;
  std::unique_ptr<rpc::ClientCall> call_;  // while an update is running
  std::vector<UniqueFunction<void()>> waiting_;  // for the running update
  std::vector<UniqueFunction<void()>> waiting_for_next_;
  env::Timer poll_timer_;
};

}  // namespace gatehouse::identity
