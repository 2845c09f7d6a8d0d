#include "proxy/host/dns/vicinity.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include "common/loop/socket_address.h"

namespace gatehouse::dns {
namespace {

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
    const Interface interface = {std::string(loop::ip_bytes(each->ifa_addr)),
                                 std::string(loop::ip_bytes(each->ifa_netmask))};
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
