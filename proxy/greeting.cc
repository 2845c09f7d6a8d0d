#include "proxy/greeting.h"

#include "common/base/text_list.h"
#include "common/base/version.h"
#include "common/net/local_addresses.h"

namespace gatehouse::proxy {

std::string greeting(net::Address address, bool tls, const std::vector<std::string>& endpoints) {
  std::string text =
      "gatehouse-proxy " + std::string(kVersion) + " is listening on " + address.to_string() + '\n';
  if (!endpoints.empty()) text += "  Members:   " + join_with(endpoints, ", ") + '\n';
  if (address.kind == net::Address::Kind::kTcp) {
    if (net::is_wildcard(address)) address.host = "127.0.0.1";
    const std::string url = (tls ? "https://" : "http://") + address.to_string();
    text += "  Web page:  " + url + "/ui\n";
    text += "  Metrics:   " + url + "/proxy/metrics\n";
  }
  return text + "Press Ctrl-C to stop. For the log as JSON, add --log-format=json.\n";
}

}  // namespace gatehouse::proxy
