// The local API: programs of this host change its services at run time.
//
//   POST   /local/services                        adds the entry in the body, JSON or YAML
//   DELETE /local/services/NAME                   removes an added one
//   PUT    /local/services/NAME/drain[?reason=R]  deregisters it, whatever its health
//   DELETE /local/services/NAME/drain             resumes it
//   PUT    /local/services/NAME/pass              refreshes its TTL check
//   PUT    /local/services/NAME/fail[?reason=R]   fails its TTL check
//   PUT    /local/host/drain[?reason=R]           deregisters all services, also future ones
//   DELETE /local/host/drain                      resumes those that are not drained themselves
//
// ?instance=I selects an instance other than the host's default. A drain of the host with
// ?until=restart is not stored. With ?min-healthy=N, a drain must first pass drain_guard.h,
// within ?timeout=.
//
// The answer is {"service":…,"instance":…}, or an error as the gateway's. Other hosts and pages in
// browsers get 403. The members decide whether the client may write the service's key or, for
// the whole host, all keys of the domain. A new service is also refused if the proxy may not write
// its key. The answer to a drain also has "host" and "leftovers_ms": for that long, the cluster may
// have records that only the previous process declared.
//
// Thread: the stream's.
#pragma once

#include <memory>
#include <string>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "etcd/access/http_caller.h"
#include "proxy/host/declarations/store.h"

namespace gatehouse::agent {

class Agent;

struct ApiOptions {
  std::string prefix;  // of the records' keys, as clients see them
  std::string domain;
  uint64_t record_lifetime_ms = 0;  // how long records can outlive their process
};

// When the members need not approve the client.
enum class Trust : uint8_t {
  kNone,
  kInOutage,  // the proxy has no user, so it can do nothing that any caller could not
  kAlways,    // --services-socket
};

// All that it refers to outlives the stream.
struct ApiContext {
  env::Executor& executor;        // the stream's
  etcd::PasswordTarget& members;  // for calls with the client's credentials
  rpc::CallTarget& as_proxy;      // for calls with the proxy's; it adds no namespace
  Store& store;
  Agent* agent;  // null without --endpoints. Tasks for it are posted from the store's executor
  ApiOptions options;
  std::string key_namespace;
  Trust trust;
};

// For the paths above.
std::unique_ptr<http::StreamHandler> start_api(http::ServerStream& stream,
                                               const ApiContext& context);

}  // namespace gatehouse::agent
