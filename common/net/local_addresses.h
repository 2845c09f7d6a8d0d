// This host's own addresses: those to listen on, and those that it connects from.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/loop/socket_address.h"
#include "common/net/address.h"

namespace gatehouse::net {

// Whether the address means every local IP address.
bool is_wildcard(const Address& address);

// At least one, to be tried in order: a kernel without IPv6 has one wildcard only. A host name is
// looked up, blocking; IPv4 is preferred, as Go's listeners do. Errors name the address.
Result<std::vector<loop::SocketAddress>> local_addresses(const Address& address);

// Whether a connection from this host to `target` would arrive at `listener`. Host names are only
// compared, except "localhost".
bool leads_to(const Address& target, const Address& listener);

// The IP address from which this host would connect to `peer`. Sends nothing.
Result<std::string> address_towards(const loop::SocketAddress& peer);
// The same for the default route, preferring IPv4.
Result<std::string> default_route_address();

}  // namespace gatehouse::net
