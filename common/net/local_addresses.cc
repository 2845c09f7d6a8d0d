#include "common/net/local_addresses.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "common/base/unique_fd.h"
#include "common/loop/resolver.h"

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

bool leads_to(const Address& target, const Address& listener) {
  if (target.kind != listener.kind || target.port != listener.port) return false;
  if (target.kind == Address::Kind::kUnix) return target.path == listener.path;
  if (target.host == listener.host) return true;
  // Connecting to a wildcard also reaches the default loopback address.
  const auto is_default_loopback = [](const Address& address) {
    return is_wildcard(address) || address.host == "localhost" || address.host == "127.0.0.1" ||
           address.host == "::1";
  };
  if (is_default_loopback(target) && is_default_loopback(listener)) return true;
  if (is_loopback(target.host)) return is_wildcard(listener);
  const Result<loop::SocketAddress> ip = loop::SocketAddress::ip(target.host, target.port);
  if (!is_wildcard(listener) || !ip.ok()) return false;
  const Result<std::string> source = address_towards(*ip);
  return source.ok() && *source == ip->host();
}

Result<std::string> address_towards(const loop::SocketAddress& peer) {
  const auto failure = [&] {
    return unavailable("no way to " + peer.to_string() + ": " +
                       std::system_category().message(errno));
  };
  // Connecting a datagram socket chooses its route and sends nothing.
  const UniqueFd socket(::socket(peer.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!socket.valid()) return failure();
  if (connect(socket.get(), peer.get(), peer.size()) != 0) return failure();
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  if (getsockname(socket.get(), own, &size) != 0) return failure();
  return loop::SocketAddress(own, size).host();
}

Result<std::string> default_route_address() {
  // These addresses are reserved for documentation, so normally only a default route covers them.
  Result<std::string> ipv4 = address_towards(*loop::SocketAddress::ip("198.51.100.1", 1));
  return ipv4.ok() ? ipv4 : address_towards(*loop::SocketAddress::ip("2001:db8::1", 1));
}

}  // namespace gatehouse::net
