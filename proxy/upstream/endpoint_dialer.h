// EndpointDialer: dials one endpoint. If that is an address of a name, it connects to this address
// only, and needs no lookup of its own.
//
// Thread: the dialers'.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/net/dialer.h"

namespace gatehouse::upstream {

class EndpointDialer final : public net::Dialer {
 public:
  // `on_dial` is called for each attempt. It returns the argument of net::NameDialer::dial_at().
  using OnDial = std::function<Result<std::string>()>;

  // The dialers outlive it. `named` is null unless the endpoint has a host name.
  EndpointDialer(net::Dialer& plain, net::NameDialer* named, OnDial on_dial)
      : plain_(plain), named_(named), on_dial_(std::move(on_dial)) {}

  bool has_host_name() const { return named_ != nullptr; }
  // net::Dial::certifies_name() of the newest connection.
  bool certified() const { return certified_; }

  // One attempt at a time.
  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    const Result<std::string> ip = on_dial_();
    if (named_ == nullptr) return plain_.dial(address, std::move(done));
    std::unique_ptr<net::Dial> attempt =
        named_->dial_at(address, ip, [this, done = std::move(done)](auto stream) mutable {
          if (stream.ok()) certified_ = attempt_->certifies_name();
          done(std::move(stream));
        });
    attempt_ = attempt.get();
    return attempt;
  }

 private:
  net::Dialer& plain_;
  net::NameDialer* const named_;
  const OnDial on_dial_;
  const net::Dial* attempt_ = nullptr;  // valid until its callback has run
  bool certified_ = false;
};

}  // namespace gatehouse::upstream
