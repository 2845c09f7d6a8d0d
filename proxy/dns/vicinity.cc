#include "proxy/dns/vicinity.h"

#include <ifaddrs.h>
#include <netinet/in.h>

namespace gatehouse::dns {
namespace {

// "" for what is no IP address.
std::string ip_bytes(const sockaddr* address) {
  const auto bytes = [](const auto& ip) {
    return std::string(reinterpret_cast<const char*>(&ip), sizeof(ip));
  };
  const int family = address == nullptr ? AF_UNSPEC : address->sa_family;
  if (family == AF_INET) return bytes(reinterpret_cast<const sockaddr_in*>(address)->sin_addr);
  if (family == AF_INET6) return bytes(reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr);
  return "";
}

bool is_in_network(std::string_view address, const Vicinity::Interface& interface) {
  if (address.size() != interface.address.size()) return false;
  for (size_t i = 0; i < address.size(); ++i) {
    if (((address[i] ^ interface.address[i]) & interface.mask[i]) != 0) return false;
  }
  return true;
}

}  // namespace

Vicinity Vicinity::of_this_host() {
  Vicinity vicinity;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return vicinity;
  for (const ifaddrs* each = all; each != nullptr; each = each->ifa_next) {
    const Interface interface = {ip_bytes(each->ifa_addr), ip_bytes(each->ifa_netmask)};
    if (!interface.address.empty() && interface.mask.size() == interface.address.size()) {
      vicinity.interfaces.push_back(interface);
    }
  }
  ::freeifaddrs(all);
  return vicinity;
}

Vicinity::Distance Vicinity::distance(std::string_view address) const {
  Distance distance = kFar;
  for (const Interface& interface : interfaces) {
    if (interface.address == address) return kThisHost;
    if (is_in_network(address, interface)) distance = kSameNetwork;
  }
  return distance;
}

}  // namespace gatehouse::dns
