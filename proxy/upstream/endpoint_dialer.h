// EndpointDialer: lets one endpoint reconnect while DNS fails. After a failed attempt it uses a
// fallback dialer, which may connect to the name's last address. That address may have been reused,
// so the endpoint must check that such a connection leads to the server that it knows. The
// fallback begins at another address of the name each time.
//
// Thread: the dialers'.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "common/net/dialer.h"

namespace gatehouse::upstream {

class EndpointDialer final : public net::Dialer {
 public:
  static constexpr int kMaxAlternatives = 9;

  // Both outlive it. `fallback` may be null.
  EndpointDialer(net::Dialer& resolving, net::Dialer* fallback)
      : resolving_(resolving), fallback_(fallback) {}

  // Allow the fallback only while the server can be recognized.
  void allow_fallback(bool allowed) { allowed_ = allowed && fallback_ != nullptr; }
  // Whether the newest connection may lead to a remembered address.
  bool used_fallback() const { return used_fallback_; }
  // Directs the next attempt to another address of the name. Returns false if it is no name, or
  // after kMaxAlternatives calls without end_search().
  bool try_alternative() {
    alternative_ = fallback_ != nullptr && alternatives_ < kMaxAlternatives;
    if (alternative_) ++alternatives_;
    return alternative_;
  }
  void end_search() { alternatives_ = 0; }

  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    const bool falls_back = std::exchange(alternative_, false) || (allowed_ && failed_);
    net::Dialer& dialer = falls_back ? *fallback_ : resolving_;
    return dialer.dial(address, [this, falls_back, done = std::move(done)](auto stream) mutable {
      failed_ = !stream.ok();
      if (stream.ok()) used_fallback_ = falls_back;
      done(std::move(stream));
    });
  }

 private:
  net::Dialer& resolving_;
  net::Dialer* const fallback_;
  bool allowed_ = false;
  bool failed_ = false;
  bool used_fallback_ = false;
  bool alternative_ = false;
  int alternatives_ = 0;
};

}  // namespace gatehouse::upstream
