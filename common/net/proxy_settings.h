// The HTTP proxy that the environment variables HTTPS_PROXY, HTTP_PROXY and NO_PROXY select for an
// address, by the rules of Go's standard library.
//
// Thread: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/net/address.h"

namespace gatehouse::net {

struct HttpProxy {
  Address address;
  std::string authorization;  // the value of Proxy-Authorization, or empty
};

// "[http://][user:password@]host[:port]". Errors never quote the text, which may have a password.
Result<HttpProxy> parse_proxy_url(std::string_view url);

// Whether a list in the format of NO_PROXY matches the TCP address.
bool matches_no_proxy(std::string_view list, const Address& address);

struct ProxySettings {
  std::string https_proxy;
  std::string http_proxy;
  std::string no_proxy;

  // Read once. A name in upper case takes precedence over the same name in lower case.
  static const ProxySettings& from_environment();

  // Nothing if the address is to be reached only directly, as Unix sockets, loopback and
  // link-local addresses always are. An error names the variable that cannot be used.
  std::optional<Result<HttpProxy>> proxy_for(const Address& address, bool https) const;
};

}  // namespace gatehouse::net
