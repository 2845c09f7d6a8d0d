// All gRPC services of the proxy on one server.
#pragma once

#include <memory>
#include <string>

#include "common/rpc/server.h"
#include "etcd/client/methods.h"
#include "proxy/advertise/roster.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/concurrent_reads.h"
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
      : reader(mirrors, upstream, metrics),
        misses(upstream, client::kRange.path, limits),
        authorizer(upstream, metrics, limits,
                   mirrors.options().automatic ? &mirrors.demand.loans : nullptr),
        proofs(reader, authorizer, upstream),
        concurrent_reads(upstream),
        watch(reader, authorizer, upstream, limits) {}

  ReadSources read_sources() { return {reader, misses, authorizer, proofs, concurrent_reads}; }

  mirror::Reader reader;
  Misses misses;
  Authorizer authorizer;
  ReadProofs proofs;
  ConcurrentReads concurrent_reads;
  WatchService watch;
};

// Adds every RPC of all_rpcs(). Calls are forwarded unless a mirror can answer them, and streams
// outlast the member that serves them. The references belong to the server's loop and outlive it.
void add_services(rpc::Server& server, upstream::Upstream& upstream, const Options& options,
                  KeepAlives& keep_alives, FromMirrors& from_mirrors);

}  // namespace gatehouse::proxy::api
