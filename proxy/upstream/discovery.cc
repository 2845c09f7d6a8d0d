#include "proxy/upstream/discovery.h"

#include "common/loop/dns_client.h"

namespace gatehouse::proxy {

Result<std::vector<DiscoveredMember>> discover(const Discovery& discovery,
                                               const log::Logger& logger) {
  std::vector<DiscoveredMember> members;
  std::vector<std::string> addresses;
  Status why;
  for (const bool tls : {true, false}) {
    if (!tls && !discovery.insecure) continue;
    std::string name = tls ? "_etcd-client-ssl" : "_etcd-client";
    if (!discovery.name.empty()) name += "-" + discovery.name;
    name += "._tcp." + discovery.domain;
    const auto records = loop::look_up_srv(name);
    if (!records.ok()) {
      // A lookup that has failed matters more than a name that does not exist.
      if (why.code() != StatusCode::kUnavailable) why = records.status();
      continue;
    }
    for (const loop::SrvRecord& record : *records) {
      members.push_back({record.target + ":" + std::to_string(record.port), tls, record.priority,
                         record.weight});
      addresses.push_back((tls ? "https://" : "http://") + members.back().address);
    }
  }
  if (members.empty()) {
    return why.with_context(
        "--discovery-srv " + discovery.domain +
        (discovery.insecure ? "" : " (records without TLS need --insecure-discovery)"));
  }
  LOG_INFO(logger, "discovered endpoints by DNS", {"domain", discovery.domain},
           {"endpoints", addresses});
  return members;
}

Result<Endpoints> find_endpoints(const Destination& destination, const log::Logger& logger) {
  if (destination.discovery_srv.empty()) return Endpoints{destination.endpoints, {}};
  Result<std::vector<DiscoveredMember>> members =
      discover({destination.discovery_srv, destination.discovery_srv_name,
                destination.insecure_discovery},
               logger);
  if (!members.ok()) return members.status();
  Endpoints endpoints{{}, *std::move(members)};
  for (const DiscoveredMember& member : endpoints.discovered) {
    endpoints.urls.push_back((member.tls ? "https://" : "http://") + member.address);
  }
  return endpoints;
}

}  // namespace gatehouse::proxy
