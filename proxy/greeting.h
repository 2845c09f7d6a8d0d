// What the proxy prints at a terminal once it serves. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/net/address.h"

namespace gatehouse::proxy {

// `address` is the one that the proxy has bound for its clients, with or without `tls`.
std::string greeting(net::Address address, bool tls, const std::vector<std::string>& endpoints);

}  // namespace gatehouse::proxy
