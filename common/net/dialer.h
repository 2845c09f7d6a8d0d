// Dialer: makes a ByteStream to an address. The door through which everything that connects goes,
// so that tests and simulation can put a network of their own behind it (net::MemoryNetwork).
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/byte_stream.h"

namespace gatehouse::net {

// An attempt under way. Destroying it gives the attempt up; its callback will not come.
class Dial {
 public:
  virtual ~Dial() = default;

  // After a direct connection to a host name: all IP addresses of that name. Otherwise empty.
  virtual std::vector<std::string> resolved_ips() const { return {}; }
};

class Dialer {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<env::ByteStream>>)>;

  virtual ~Dialer() = default;

  // Connects (resolving a host name, and finishing the TLS handshake where the dialer was made with
  // TLS) within the dialer's time limit. `done` comes once, from a later turn, unless the Dial is
  // destroyed first. Errors are Unavailable and name the address: "dial 127.0.0.1:2379: connection
  // refused".
  virtual std::unique_ptr<Dial> dial(const std::string& address, Done done) = 0;

  // Like dial(), but successive turns begin at successive IP addresses of a host name, instead of
  // the preferred one.
  virtual std::unique_ptr<Dial> dial_in_turn(const std::string& address, size_t /*turn*/,
                                             Done done) {
    return dial(address, std::move(done));
  }
};

}  // namespace gatehouse::net
