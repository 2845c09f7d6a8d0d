// PreferredDialer: dials an endpoint for an HTTP request that accompanies the calls. Of a name's
// addresses, it takes the one that the Upstream prefers, and not one that hangs or is foreign.
//
// Thread: the upstream's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/net/dialer.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class PreferredDialer final : public net::Dialer {
 public:
  using DialerFor = std::function<net::NameDialer&(const std::string& address)>;

  // The upstream and the dialers outlive it.
  PreferredDialer(const Upstream& upstream, DialerFor dialer_for)
      : upstream_(upstream), dialer_for_(std::move(dialer_for)) {}

  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    net::NameDialer& dialer = dialer_for_(address);
    const std::string ip = upstream_.preferred_ip(address);
    return ip.empty() ? dialer.dial(address, std::move(done))
                      : dialer.dial_at(address, ip, std::move(done));
  }

 private:
  const Upstream& upstream_;
  const DialerFor dialer_for_;
};

}  // namespace gatehouse::upstream
