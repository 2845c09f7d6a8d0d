#include "common/net/local_addresses.h"

#include <algorithm>

#include "common/loop/connect.h"

namespace gatehouse::net {

bool is_wildcard(const Address& address) {
  return address.kind == Address::Kind::kTcp &&
         (address.host.empty() || address.host == "0.0.0.0" || address.host == "::");
}

Result<std::vector<loop::SocketAddress>> local_addresses(const Address& address) {
  using Addresses = std::vector<loop::SocketAddress>;
  if (address.kind == Address::Kind::kUnix) {
    Result<loop::SocketAddress> path = loop::SocketAddress::unix_path(address.path);
    if (!path.ok()) return path.status();
    return Addresses{*path};
  }
  const std::string host = address.host.empty() ? "::" : address.host;
  if (Result<loop::SocketAddress> ip = loop::SocketAddress::ip(host, address.port); ip.ok()) {
    Addresses addresses{*ip};
    if (host == "::") {
      addresses.push_back(*loop::SocketAddress::ip("0.0.0.0", address.port));
    }
    return addresses;
  }
  Result<Addresses> found = loop::resolve_blocking(host, address.port);
  if (!found.ok()) return found.status().with_context("listen " + address.to_string());
  std::stable_partition(found->begin(), found->end(), [](const loop::SocketAddress& candidate) {
    return candidate.family() == AF_INET;
  });
  return Addresses{found->front()};
}

}  // namespace gatehouse::net
