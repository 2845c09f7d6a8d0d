// Dialer: makes a ByteStream to an address. The door through which everything that connects goes,
// so that tests and simulation can put a network of their own behind it (net::MemoryNetwork).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/byte_stream.h"

namespace gatehouse::net {

// An attempt under way. Destroying it gives the attempt up; its callback will not come.
class Dial {
 public:
  virtual ~Dial() = default;

  // After success: the server has a verified certificate for exactly the address's host name.
  virtual bool certifies_name() const { return false; }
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
};

// For callers that connect to each IP address of a host name separately.
class NameDialer : public Dialer {
 public:
  using Resolved = UniqueFunction<void(Result<std::vector<std::string>> ips)>;

  // Looks up the host name of `address`. `done` gets at least one IP address, or an error. It comes
  // as that of dial() does.
  virtual std::unique_ptr<Dial> resolve(const std::string& address, Resolved done) = 0;

  // As dial(), but with the outcome of the caller's lookup: one IP address, the error, or "" if the
  // lookup is still running. Without an IP address, only an HTTP proxy can reach the server.
  virtual std::unique_ptr<Dial> dial_at(const std::string& address, const Result<std::string>& ip,
                                        Done done) = 0;
};

}  // namespace gatehouse::net
