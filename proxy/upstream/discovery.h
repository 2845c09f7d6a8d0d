// Where the members are, when the operator names a domain instead of addresses (--discovery-srv).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/log/log.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

struct Discovery {
  std::string domain;
  std::string name;       // suffix of the service's name; may be empty
  bool insecure = false;  // records of members without TLS count, too
};

struct DiscoveredMember {
  std::string address;  // host:port
  bool tls = false;
  uint16_t priority = 0;
  uint16_t weight = 0;
};

// What the SRV records _etcd-client-ssl[-<name>]._tcp.<domain> and
// _etcd-client[-<name>]._tcp.<domain> tell, best priority first within each. Records of the second
// kind, which cannot be authenticated, count only if `insecure`. Blocks while it asks; NotFound
// when there is none.
Result<std::vector<DiscoveredMember>> discover(const Discovery& discovery,
                                               const log::Logger& logger);

struct Endpoints {
  std::vector<std::string> urls;
  std::vector<DiscoveredMember> discovered;  // empty where the options name them
};

// Those of the options, or those discovered.
Result<Endpoints> find_endpoints(const Destination& destination, const log::Logger& logger);

}  // namespace gatehouse::proxy
