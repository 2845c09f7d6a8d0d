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
#include <vector>

#include "common/net/dialer.h"

namespace gatehouse::upstream {

class EndpointDialer final : public net::Dialer {
 public:
  // Both outlive it. `fallback` may be null.
  EndpointDialer(net::Dialer& resolving, net::Dialer* fallback)
      : resolving_(resolving), fallback_(fallback) {}

  // Allow the fallback only while the server can be recognized.
  void allow_fallback(bool allowed) { allowed_ = allowed && fallback_ != nullptr; }
  // Whether the newest connection may lead to a remembered address.
  bool used_fallback() const { return used_fallback_; }
  // The IP address of the newest connection, and all those of its name.
  const std::string& ip() const { return ip_; }
  const std::vector<std::string>& resolved_ips() const { return resolved_ips_; }
  // The next attempt begins at the name's next address, instead of the preferred one.
  void rotate() { rotates_ = true; }

  // One attempt at a time.
  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    const bool falls_back = allowed_ && failed_;
    net::Dialer& dialer = falls_back ? *fallback_ : resolving_;
    Done note = [this, falls_back, done = std::move(done)](auto stream) mutable {
      failed_ = !stream.ok();
      if (stream.ok()) {
        used_fallback_ = falls_back;
        ip_ = (*stream)->peer().ip();
        resolved_ips_ = attempt_->resolved_ips();
      }
      done(std::move(stream));
    };
    std::unique_ptr<net::Dial> attempt =
        std::exchange(rotates_, false) || falls_back
            ? dialer.dial_in_turn(address, turn_++, std::move(note))
            : dialer.dial(address, std::move(note));
    attempt_ = attempt.get();
    return attempt;
  }

 private:
  net::Dialer& resolving_;
  net::Dialer* const fallback_;
  bool allowed_ = false;
  bool failed_ = false;
  bool used_fallback_ = false;
  bool rotates_ = false;
  size_t turn_ = 0;
  const net::Dial* attempt_ = nullptr;  // valid until its callback has run
  std::string ip_;
  std::vector<std::string> resolved_ips_;
};

}  // namespace gatehouse::upstream
