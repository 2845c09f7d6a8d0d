// Blocking lookups in the hosts file, DNS and the host's other name services. Most code wants
// resolver.h, which runs them in the background.
//
// c-ares does the lookup, because it turns to the next nameserver after half a second where the C
// library waits five. The C library does it instead if /etc/nsswitch.conf names other sources than
// `files` and `dns`. Every lookup reads the current configuration files.
//
// Thread: any.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::loop {

// The IP addresses of a host as text, in the order of RFC 6724; at least one. NotFound if the name
// has none, Unavailable if that is unknown.
Result<std::vector<std::string>> query_addresses(const std::string& host);

// All names of an IP address: its names and aliases in /etc/hosts, or else its PTR records. Errors
// as above.
Result<std::vector<std::string>> query_names(const std::string& ip);

}  // namespace gatehouse::loop
