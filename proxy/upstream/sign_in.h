// SignIn: one loop's way to a new token for the proxy's account: one question for all calls that
// wait for it.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/rpc/client.h"
#include "etcd/access/login.h"
#include "proxy/upstream/account.h"

namespace gatehouse::upstream {

class Upstream;

class SignIn {
 public:
  static constexpr uint64_t kTimeoutMs = 10'000;
  // After a wrong password. To look at one costs a member some 100 ms of a core. New credentials
  // end the pause.
  static constexpr uint64_t kPauseMs = 10'000;

  // Both outlive it. Nobody waits when it is destroyed.
  SignIn(Upstream& upstream, Account& account) : upstream_(upstream), account_(account) {}

  Account& account() { return account_; }

  // The member is a learner, has no leader or is busy, which says nothing about the password.
  static bool is_temporary(const Status& refusal);

  // False: there is nothing to wait for, the members have just refused name and password.
  bool wait(etcd::Login::Waiter& waiter);
  // Signs in although no call waits, unless that was tried within kPauseMs.
  void refresh();
  // The account has a token for its current credentials, or the members have said that it needs
  // none.
  bool accepted() const { return authentication_off_ || account_.has_current_token(); }

 private:
  bool in_flight() const { return login_ && login_->in_flight(); }
  // Whether it is too early to try the credentials of the latest login again.
  bool must_wait(uint64_t until_ms) const;
  void ask();
  void on_login(const std::string& name, Result<std::string>& token, rpc::Executed executed);

  Upstream& upstream_;
  Account& account_;
  std::shared_ptr<etcd::Login> login_;  // the latest
  uint64_t generation_ = 0;             // of its credentials
  uint64_t paused_until_ms_ = 0;
  uint64_t refresh_from_ms_ = 0;
  bool authentication_off_ = false;
};

}  // namespace gatehouse::upstream
