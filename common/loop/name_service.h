// Lookups of a host's addresses and names, as the system is configured. To connect to a host, use
// resolver.h, which runs them in the background.
//
// A result is never empty. NotFound: there is no such record. Unavailable: that is unknown.
//
// Thread: any. They block.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::loop {

// All IP addresses of a host as text, in the order in which to try them.
Result<std::vector<std::string>> query_addresses(const std::string& host);

// All names of an IP address: its names and aliases in /etc/hosts, or else its PTR records.
Result<std::vector<std::string>> query_names(const std::string& ip);

}  // namespace gatehouse::loop
