// From an address as users write it to what a socket that listens is bound to.
#pragma once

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

}  // namespace gatehouse::net
