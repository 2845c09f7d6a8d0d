// Router: the requests of one loop, each to the route that takes it:
//
//   1. the one at whose own listener the client connected, whatever host it calls
//   2. the one that has the host which the client calls (:authority, Host)
//   3. the one without a name, which takes all others; where there is none they are refused, with
//      421 or Unimplemented
//
// What is of the process is answered whoever is called: /livez, /proxy/metrics, /debug/, gRPC's
// health service.
//
// Thread: the loop's, destruction included.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/status.h"
#include "common/env/entropy.h"
#include "common/http/exchange.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "common/net/tcp_dialer.h"
#include "common/otlp/exporter.h"
#include "common/rpc/lasting_calls.h"
#include "common/rpc/server.h"
#include "common/web/compression.h"
#include "etcd/access/http_routes.h"
#include "proxy/host_routes.h"
#include "proxy/process.h"
#include "proxy/route.h"
#include "proxy/waves.h"

namespace gatehouse::proxy {

// What the loops share of all routes; at most one without a name.
using Routes = std::vector<std::unique_ptr<Shared>>;

// Where a request came in.
struct Entrance {
  std::optional<size_t> route;  // that has the listener for itself, as its index
  bool admin = false;           // --metrics-addr: the plain HTTP paths only
  bool trusted = false;         // --services-socket: the file's mode admits the callers
};

class Router {
 public:
  // `index` is that of the loop: the first has what a proxy has once. All references outlive it.
  Router(loop::EventLoop& loop, size_t index, Process& process, HostState& host,
         const Routes& routes, const std::optional<otlp::Options>& tracing);

  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, const Entrance& entrance);

  upstream::Upstream& members(size_t route) { return routes_[route]->members(); }
  void set_endpoints(size_t route, const std::vector<std::string>& endpoints) {
    routes_[route]->set_endpoints(endpoints);
  }

  // Ends this wave's share of the streams, whose clients reopen them at the next process.
  void end_wave(const Wave& wave, const Status& why) {
    lasting_.end_some(wave.share_of(lasting_.size()), why);
    for (const auto& route : routes_) {
      route->watches().stop_some(wave.share_of(route->watches().streams()));
    }
  }
  // The proxy is about to end: first what would never end by itself.
  void end_lasting_calls(const Status& why) {
    lasting_.end_all(why);
    for (const auto& route : routes_) route->end_waiting_calls();
  }

 private:
  // What it takes to identify and authorize the callers of one route.
  struct RouteAccess {
    RouteAccess(Route& route, std::string source)
        : members(route.members(), {.repeat = upstream::Repeat::kUntilAnswered}),
          with_passwords(route.members().executor(), members, route.tokens()),
          debug_source(std::move(source)) {}

    upstream::Target members;  // without the proxy's account
    etcd::PasswordTarget with_passwords;
    const std::string debug_source;  // what follows "loop N" in the names of its sources
  };

  // The route is null only for rows that are served `without_cluster`.
  using Table = etcd::HttpRoutes<Route*>;
  Table make_table();
  void check_member_tls(const Routes& routes);

  std::unique_ptr<http::StreamHandler> dispatch(http::ServerStream& stream,
                                                const Entrance& entrance);

  // The only place in a proxy that turns a client certificate into a user. `route` may be null.
  template <typename Start>
  std::unique_ptr<http::StreamHandler> as_caller(http::ServerStream& stream, const Route* route,
                                                 const Start& start);
  std::unique_ptr<http::StreamHandler> start_debug(http::ServerStream& stream, const Route* route);
  std::unique_ptr<http::StreamHandler> start_unaudited(http::ServerStream& stream,
                                                       const Entrance& entrance);
  Route* route_for(const http::RequestHead& head, const Entrance& entrance) const;
  std::unique_ptr<http::StreamHandler> refuse_in_excess(http::ServerStream& stream) const;
  std::unique_ptr<http::StreamHandler> refuse_host(http::ServerStream& stream, bool grpc);

  loop::EventLoop& loop_;
  Process& process_;
  HostState& host_;
  const Routes& all_routes_;
  env::SystemEntropy entropy_;
  net::TcpDialer to_collector_;
  std::unique_ptr<otlp::Exporter> spans_;  // where they are wanted
  rpc::LastingCalls lasting_;
  std::vector<std::unique_ptr<Route>> routes_;
  std::unordered_map<std::string, Route*> by_host_;
  std::unordered_map<const Route*, RouteAccess> access_;
  Route* others_ = nullptr;
  rpc::Server own_;  // what is asked of the process, when there is no route
  const metrics::Counter unrouted_;
  const Table table_ = make_table();
  web::Compressor compressor_;
  std::optional<env::Timer> member_tls_timer_;  // on the first loop, if a route dials with TLS
};

}  // namespace gatehouse::proxy
