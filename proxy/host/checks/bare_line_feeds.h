// BareLineFeeds: a dialer whose streams accept an HTTP response head with LF in place of CRLF, as
// RFC 9112, section 2.2, allows. Health endpoints written as shell scripts send those. The HTTP
// parser stays strict, because it also reads requests from untrusted clients.
#pragma once

#include <memory>
#include <string>

#include "common/net/dialer.h"

namespace gatehouse::agent {

// For connections that carry one response.
class BareLineFeeds final : public net::Dialer {
 public:
  explicit BareLineFeeds(net::Dialer& dialer) : dialer_(dialer) {}
  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override;

 private:
  net::Dialer& dialer_;
};

}  // namespace gatehouse::agent
