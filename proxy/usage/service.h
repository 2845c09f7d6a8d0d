// A proxy's side of proto/usage.proto and proto/autopilot_service.proto. It forwards all methods,
// so that a member decides whether the caller is root, and adds its own traffic and the clients
// that it holds or refuses to Top. With a namespace, nothing outside it is shown. In front of etcd, it measures
// DiskUsage itself.
#pragma once

#include <string>

#include "common/env/background_pool.h"
#include "etcd/usage/recorder.h"
#include "proxy/identity/voucher.h"
#include "proxy/upstream/upstream.h"
#include "proxy/usage/held_clients.h"
#include "proxy/usage/history.h"
#include "proxy/usage/local_clients.h"
#include "proxy/usage/refused_writers.h"

namespace gatehouse::usage {

// What the event loops share of one route.
struct RouteUsage {
  const std::shared_ptr<LocalClients> local_clients;
  // Certificates guard the keys, so that not everybody who can read the metrics may see their names.
  const bool private_names = false;
  const std::shared_ptr<Meter> meter = std::make_shared<Meter>();  // also held by background work
  const std::shared_ptr<History> history = std::make_shared<History>(private_names);
  const std::shared_ptr<HeldClients> held = std::make_shared<HeldClients>();
  TokenUsers logins;
};

// `voucher` and `audit` may be null. All references outlive the result.
Recorder::Options recorder_options(RouteUsage& shared, const identity::Voucher* voucher,
                                   AuditLog* audit, std::string route,
                                   const RefusedWriters& refused);

// Adds the methods to the server of one loop. All references outlive its calls.
void add_proxy_service(rpc::Server& server, upstream::Upstream& members, const RouteUsage& shared,
                       env::BackgroundPool& background, const std::string& key_namespace);

}  // namespace gatehouse::usage
