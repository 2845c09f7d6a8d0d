#include "common/loop/name_service.h"

#include <arpa/inet.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "common/base/mutex.h"
#include "common/loop/dns_client.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {
namespace {

using Texts = std::vector<std::string>;

Status libc_error(int error) {
  return error == EAI_NONAME || error == EAI_NODATA ? not_found("no such host")
                                                    : unavailable(gai_strerror(error));
}

// Without "multi on" in /etc/host.conf, a file that most container images lack, glibc stops at the
// first line of /etc/hosts that has a name. This runs before main(), while there is only one thread.
[[gnu::constructor]] void use_every_line_of_hosts_file() { setenv("RESOLV_MULTI", "on", 0); }

// Other calls return only the first line that has the address. This one lists only IPv4 addresses.
Texts names_in_hosts_file(const std::string& ip) {
  static Mutex mutex;  // the position in the file belongs to the process
  const MutexLock lock(mutex);
  const in_addr_t wanted = inet_addr(ip.c_str());
  Texts names;
  while (const hostent* host = gethostent()) {
    if (host->h_addrtype != AF_INET || std::memcmp(host->h_addr, &wanted, sizeof wanted) != 0)
      continue;
    names.emplace_back(host->h_name);
    for (char** alias = host->h_aliases; *alias != nullptr; ++alias) names.emplace_back(*alias);
  }
  endhostent();
  return names;
}

}  // namespace

Result<Texts> query_addresses(const std::string& host) {
  const addrinfo hints{.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found)) {
    return libc_error(error);
  }
  Texts addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    std::string address = SocketAddress(entry->ai_addr, entry->ai_addrlen).host();
    if (std::ranges::count(addresses, address) == 0) addresses.push_back(std::move(address));
  }
  freeaddrinfo(found);
  return addresses;
}

Result<Texts> query_names(const std::string& ip) {
  const Result<SocketAddress> address = SocketAddress::ip(ip, 0);
  if (!address.ok()) return not_found(address.status().message());
  if (address->family() == AF_INET) {
    if (Texts names = names_in_hosts_file(ip); !names.empty()) return names;
  }
  // The C library returns only one PTR record, but also asks the other sources in nsswitch.conf.
  Result<Texts> names = look_up_names(*address);
  if (names.status().code() != StatusCode::kNotFound) return names;
  std::array<char, NI_MAXHOST> name{};
  const int error = getnameinfo(address->get(), address->size(), name.data(), name.size(), nullptr,
                                0, NI_NAMEREQD);
  if (error != 0) return libc_error(error);
  return Texts{name.data()};
}

}  // namespace gatehouse::loop
