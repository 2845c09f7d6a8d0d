// Lookups of addresses, names and SRV records in the hosts file and in DNS (dns_search.h). To
// connect to a host, use resolver.h, which runs them in the background.
//
// The C library finds addresses instead if /etc/nsswitch.conf names other sources than `files` and
// `dns`. A lookup that is not given a NameConfig reads the current configuration files.
//
// A result is never empty. NotFound: there is no such record. Unavailable: that is unknown.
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
#include "common/loop/name_config.h"

namespace gatehouse::loop {

// The IP addresses of a host as text, in the order in which to try them.
Result<std::vector<std::string>> query_addresses(const std::string& host);
Result<std::vector<std::string>> query_addresses_in(const NameConfig& config,
                                                    const std::string& host);

// All names of an IP address: its names and aliases in /etc/hosts, or else its PTR records.
Result<std::vector<std::string>> query_names(const std::string& ip);
Result<std::vector<std::string>> query_names_in(const NameConfig& config, const std::string& ip);

struct SrvRecord {
  uint16_t priority = 0;
  uint16_t weight = 0;
  uint16_t port = 0;
  std::string target;  // without the final dot

  friend bool operator==(const SrvRecord&, const SrvRecord&) = default;
};

// Ordered by priority, target and port. Errors begin with "lookup <name>".
Result<std::vector<SrvRecord>> look_up_srv(const std::string& name,
                                           const NameConfig& config = NameConfig::of_system());

struct HostRecords {
  std::vector<std::string> addresses;  // 4 or 16 bytes each
  uint32_t ttl_s = 0;
};

// Looks a fully qualified name up in /etc/hosts and then in DNS, without occupying a thread. `done`
// runs once, in a later turn. Errors begin with "lookup <host>".
std::unique_ptr<Attempt> look_up_host(EventLoop& loop, const std::string& host,
                                      UniqueFunction<void(Result<HostRecords>)> done,
                                      NameConfig config = NameConfig::of_system());

}  // namespace gatehouse::loop
