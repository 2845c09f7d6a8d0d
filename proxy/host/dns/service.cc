#include "proxy/host/dns/service.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <utility>

namespace gatehouse::dns {

std::string Service::host_text() const {
  if (name) return name->text();
  char digits[INET6_ADDRSTRLEN] = {};
  const int family = address.size() == sizeof(in_addr) ? AF_INET : AF_INET6;
  inet_ntop(family, address.data(), digits, sizeof(digits));
  return digits;
}

Result<Service> parse_service(std::string_view value) {
  Service service;
  GATEHOUSE_RETURN_IF_ERROR(etcd::read_live_record(value, service));
  char address[sizeof(in6_addr)];
  if (inet_pton(AF_INET, service.host.c_str(), address) == 1) {
    service.address.assign(address, sizeof(in_addr));
  } else if (inet_pton(AF_INET6, service.host.c_str(), address) == 1) {
    service.address.assign(address, sizeof(in6_addr));
  } else {
    service.name = Name::parse(service.host);
  }
  return service;
}

}  // namespace gatehouse::dns
