#include <algorithm>

#include "common/loop/dns_client.h"
#include "ctl/cli/invocation.h"

namespace gatehouse::ctl {

Exit discover(const std::string& domain, const std::string& service,
              std::vector<std::string>& endpoints) {
  const std::string suffix = service.empty() ? "" : "-" + service;
  std::string errors;
  for (const bool tls : {true, false}) {
    const std::string name =
        std::string(tls ? "_etcd-client-ssl" : "_etcd-client") + suffix + "._tcp." + domain;
    Result<std::vector<loop::SrvRecord>> records = loop::look_up_srv(name);
    if (!records.ok()) {
      if (!errors.empty()) errors += " and ";
      // For a name without records, this is etcdctl's text.
      errors += records.status().code() == StatusCode::kNotFound
                    ? "lookup " + name + ": no such host"
                    : records.status().message();
      continue;
    }
    std::stable_sort(records->begin(), records->end(), [](const auto& a, const auto& b) {
      return a.priority != b.priority ? a.priority < b.priority : a.weight > b.weight;
    });
    for (const loop::SrvRecord& record : *records) {
      endpoints.push_back((tls ? "https://" : "http://") + record.target + ":" +
                          std::to_string(record.port));
    }
  }
  if (endpoints.empty()) return {kExitError, "dns lookup errors: " + errors};
  return {};
}

}  // namespace gatehouse::ctl
