// Account: the user as which the proxy itself asks the members (--user), where the cluster has
// authentication. Clients' calls go with what they bring; the proxy's own, those of its mirrors,
// its registration and the member list, go with the token of this account (CallKind::own). The
// proxy signs in as soon as a member serves.
//
// Thread: any; one for all loops.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/rpc/client.h"

namespace gatehouse::upstream {

class Account {
 public:
  Account(std::string name, std::string password)
      : name_(std::move(name)), password_(std::move(password)) {}

  const std::string& name() const { return name_; }
  const std::string& password() const { return password_; }

  std::string token() const {
    const MutexLock lock(mutex_);
    return token_;
  }
  bool has_token(std::string_view token) const {
    const MutexLock lock(mutex_);
    return token_ == token;
  }
  void set_token(std::string token) {
    const MutexLock lock(mutex_);
    token_ = std::move(token);
  }
  // Records a member's verdict on the name and password: its error, or nothing if it has none.
  void on_verdict(std::string refusal) {
    const MutexLock lock(mutex_);
    refusal_ = std::move(refusal);
  }
  // Whether there has been a verdict, and the last one was no refusal.
  bool verified() const {
    const MutexLock lock(mutex_);
    return refusal_ && refusal_->empty();
  }
  std::string refusal() const {
    const MutexLock lock(mutex_);
    return refusal_.value_or("");
  }
  // Adds the token, if there is one.
  void sign(rpc::CallOptions& options) const;

  // Whether a member refuses a call for its token, or for having none, going by its message.
  static bool is_about_token(std::string_view message);
  // Such a message came within a stream: the next call of the proxy's own signs in anew.
  void on_refused(std::string_view message) {
    if (is_about_token(message)) set_token("");
  }

 private:
  const std::string name_;
  const std::string password_;
  mutable Mutex mutex_;
  std::string token_ GUARDED_BY(mutex_);
  std::optional<std::string> refusal_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::upstream
