// Account: the user as which the proxy itself asks the members (--user), where the cluster has
// authentication. Clients' calls go with what they bring; the proxy's own, those of its mirrors,
// its registration and the member list, go with the token of this account (CallKind::own). The
// proxy signs in as soon as a member serves.
//
// Thread: any; one for all loops.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/rpc/client.h"

namespace gatehouse::upstream {

class Account {
 public:
  struct Credentials {
    std::string name;
    std::string password;
    uint64_t generation = 0;  // the number of changes so far
  };

  Account(std::string name, std::string password)
      : credentials_{std::move(name), std::move(password)} {}

  Credentials credentials() const {
    const MutexLock lock(mutex_);
    return credentials_;
  }
  std::string name() const { return credentials().name; }
  uint64_t generation() const {
    const MutexLock lock(mutex_);
    return credentials_.generation;
  }
  // The token stays in use until the members accept the new credentials, so a typo in them does not
  // interrupt the proxy's calls.
  void change(std::string name, std::string password);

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
  // Whether there is a token, and it was issued for the current credentials.
  bool has_current_token() const {
    const MutexLock lock(mutex_);
    return !token_.empty() && token_generation_ == credentials_.generation;
  }
  // Records a member's verdict on the credentials of that generation: a token, which is empty if
  // authentication is disabled, or a refusal. Returns false, and records nothing, if they have
  // changed since.
  bool on_verdict(uint64_t generation, const Result<std::string>& token);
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
  mutable Mutex mutex_;
  Credentials credentials_ GUARDED_BY(mutex_);
  std::string token_ GUARDED_BY(mutex_);
  uint64_t token_generation_ GUARDED_BY(mutex_) = 0;
  std::optional<std::string> refusal_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::upstream
