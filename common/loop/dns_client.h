// What getaddrinfo() and getnameinfo() do not return: SRV records, all PTR records, and the TTL of
// addresses. The lookups follow the current /etc/resolv.conf.
//
// A result is never empty. NotFound: there is no such record. Unavailable: that is unknown.
// `nameservers`, as in "127.0.0.1:53,[::1]:53", replace the system's.
//
// Thread: any. All but look_up_host() block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

struct SrvRecord {
  uint16_t priority = 0;
  uint16_t weight = 0;
  uint16_t port = 0;
  std::string target;  // without the final dot

  friend bool operator==(const SrvRecord&, const SrvRecord&) = default;
};

// Tries the search domains as the C library does for a host name. Ordered by priority, target and
// port. Errors begin with "lookup <name>".
Result<std::vector<SrvRecord>> look_up_srv(const std::string& name);

// From the first line of /etc/hosts that has the address, or else from DNS.
Result<std::vector<std::string>> look_up_names(const SocketAddress& address,
                                               const std::string& nameservers = "");

struct HostRecords {
  std::vector<std::string> addresses;  // 4 or 16 bytes each
  uint32_t ttl_s = 0;
};

// Looks a fully qualified name up in /etc/hosts and then in DNS, without occupying a thread. `done`
// runs once, in a later turn. Errors begin with "lookup <host>".
std::unique_ptr<Attempt> look_up_host(EventLoop& loop, const std::string& host,
                                      UniqueFunction<void(Result<HostRecords>)> done,
                                      const std::string& nameservers = "");

}  // namespace gatehouse::loop
