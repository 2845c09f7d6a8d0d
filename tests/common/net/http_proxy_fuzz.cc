// Any text as a proxy's URL, as NO_PROXY and as the response to CONNECT.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "common/net/proxy_settings.h"
#include "common/net/tunnel.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace net = gatehouse::net;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto proxy = net::parse_proxy_url(text); proxy.ok()) {
    CHECK(proxy->authorization.find_first_of("\r\n") == std::string::npos);
  }
  for (const char* address : {"a.test:1", "10.0.0.1:1", "[fd80::1]:1"}) {
    static_cast<void>(net::matches_no_proxy(text, *net::parse_address(address)));
  }
  const auto length = net::parse_connect_response(text);
  CHECK(!length.ok() || *length <= size);
  return 0;
}
