// All gRPC services of the proxy on one server.
#pragma once

#include <memory>
#include <string>

#include "common/rpc/server.h"
#include "proxy/advertise/roster.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/kv.h"
#include "proxy/api/lease.h"
#include "proxy/api/misses.h"
#include "proxy/api/order.h"
#include "proxy/api/passthrough.h"
#include "proxy/api/watch.h"
#include "proxy/mirror/reader.h"

namespace gatehouse::proxy::api {

struct Options {
  UpstreamLimits limits;
  std::string advertise_client_url;  // "": MemberList tells the members' own URLs
  // Where proxies register themselves: MemberList tells all of them. May be null; outlives the
  // server.
  const advertise::Roster* registered = nullptr;
  Order* order = nullptr;  // null: serializable reads come as they come; outlives the server
  std::shared_ptr<StalePermissions> stale_permissions;  // may be null
};

// What one loop's services have of the mirrors, which may be none. Members are destroyed after the
// server's calls.
struct FromMirrors {
  FromMirrors(mirror::Mirrors& mirrors, upstream::Upstream& upstream,
              const mirror::Metrics& metrics, UpstreamLimits limits)
      : questions(upstream, metrics.authorizations, metrics.probes),
        reader(mirrors, upstream, questions, metrics),
        misses(upstream, limits),
        authorizer(upstream, questions,
                   mirrors.options().automatic ? &mirrors.demand.loans : nullptr),
        watch(reader, authorizer, upstream, limits) {}

  ReadSources read_sources() { return {reader, misses, authorizer, questions, sizes}; }

  upstream::Questions questions;
  mirror::Reader reader;
  Misses misses;
  Authorizer authorizer;
  GetSizes sizes;
  WatchService watch;
};

// Adds every RPC of all_rpcs(). Calls are forwarded unless a mirror can answer them, and streams
// outlast the member that serves them. The references belong to the server's loop and outlive it.
void add_services(rpc::Server& server, upstream::Upstream& upstream, const Options& options,
                  KeepAlives& keep_alives, FromMirrors& from_mirrors);

}  // namespace gatehouse::proxy::api
