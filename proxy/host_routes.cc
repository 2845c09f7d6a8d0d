#include "proxy/host_routes.h"

#include "common/base/check.h"
#include "common/web/answer.h"
#include "etcd/services/handler.h"
#include "proxy/host/dns/service_list.h"

namespace gatehouse::proxy {
namespace {

bool has_host_services(const Route& route) { return route.shared().name.empty(); }

etcd::ListingSource listing_as_caller(Route& route) {
  return {route.local(), route.shared().process.background};
}

std::unique_ptr<http::StreamHandler> start_host_api(http::ServerStream& stream, Route& route,
                                                    HostState& host, agent::Trust trust) {
  CHECK(host.declarations.has_value());
  etcd::PasswordTarget& members = trust == agent::Trust::kAlways ? route.as_proxy() : route.local();
  return agent::start_api(
      stream, {route.members().executor(), members, route.as_proxy(), *host.declarations,
               host.agent, host.api, route.shared().options.key_namespace, trust});
}

}  // namespace

std::vector<std::string> HostState::problem_lines() const {
  std::vector<std::string> lines = problems.lines();
  for (const std::string& file : failing_files.all()) {
    lines.push_back("file " + file + " is not current");
  }
  return lines;
}

std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            Route& route, HostState& host) {
  const etcd::ListingSource source = listing_as_caller(route);
  if (!has_host_services(route)) return etcd::start_cluster_services(stream, source);
  return etcd::start_cluster_services(stream, source, host.api.prefix, host.api.domain);
}

std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream, Route& route,
                                                         HostState& host) {
  const etcd::ListingSource source = listing_as_caller(route);
  if (!has_host_services(route)) return etcd::start_cluster_hosts(stream, source);
  return etcd::start_cluster_hosts(stream, source, host.api.prefix);
}

std::unique_ptr<http::StreamHandler> start_service_list(http::ServerStream& stream, Route& route,
                                                        HostState& host) {
  if (!has_host_services(route)) return nullptr;
  return dns::start_service_list(stream, listing_as_caller(route), host.api.prefix,
                                 host.api.domain);
}

std::unique_ptr<http::StreamHandler> start_local_services(http::ServerStream& stream, Route& route,
                                                          HostState& host) {
  if (!has_host_services(route)) return nullptr;
  const bool anonymous = !route.shared().account && !route.shared().voucher;
  return start_host_api(stream, route, host,
                        anonymous ? agent::Trust::kInOutage : agent::Trust::kNone);
}

std::unique_ptr<http::StreamHandler> start_trusted(http::ServerStream& stream, Route& route,
                                                   HostState& host) {
  if (!has_host_services(route)) return nullptr;
  Process& process = route.shared().process;
  const http::RequestHead& head = stream.request();
  if (web::path_of(head).starts_with("/local/")) {
    return start_host_api(stream, route, host, agent::Trust::kAlways);
  }
  if (web::path_of(head) == "/debug/services") {
    return process.pages.start(stream, route.members().executor(),
                               [](std::string_view) { return true; });
  }
  // Another prefix would expose whatever else the proxy's user may read.
  if (head.method != "GET" || web::path_of(head) != "/cluster/services" ||
      web::query_has(web::query_of(head), "prefix")) {
    return nullptr;
  }
  return etcd::start_cluster_services(stream, {route.as_proxy(), process.background},
                                      route.shared().options.key_namespace + host.api.prefix,
                                      host.api.domain);
}

}  // namespace gatehouse::proxy
