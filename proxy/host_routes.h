// The HTTP paths by which a proxy's clients reach its host's services (proxy/host). Only the route
// without a name has these services.
//
// Thread: the route's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/http/exchange.h"
#include "proxy/host/api.h"
#include "proxy/host/declarations/store.h"
#include "proxy/host/problems.h"
#include "proxy/host/templates/failing_files.h"
#include "proxy/route.h"

namespace gatehouse::proxy {

// What the loops share of the host. It is complete before the first request.
struct HostState {
  agent::ApiOptions api;
  std::optional<agent::Store> declarations;
  agent::Agent* agent = nullptr;  // null without endpoints
  templates::FailingFiles failing_files;
  agent::HostProblems problems;

  // For /readyz, which anyone may read.
  std::vector<std::string> problem_lines() const;
};

// Handlers for the table in router.cc. The last two return null if the route has a name.
std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            Route& route, HostState& host);
std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream, Route& route,
                                                         HostState& host);
std::unique_ptr<http::StreamHandler> start_service_list(http::ServerStream& stream, Route& route,
                                                        HostState& host);
std::unique_ptr<http::StreamHandler> start_local_services(http::ServerStream& stream, Route& route,
                                                          HostState& host);

// Changes and lists services with the proxy's own permissions. Null for any other request.
std::unique_ptr<http::StreamHandler> start_trusted(http::ServerStream& stream, Route& route,
                                                   HostState& host);

}  // namespace gatehouse::proxy
