// Route: where requests go, on one loop: the way to the members of a cluster, the gRPC services,
// the gateway and the plain HTTP paths that need a member. Loops share the metrics, the TLS
// contexts and the mirrors, which one of them feeds.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/debug/pages.h"
#include "common/env/entropy.h"
#include "common/http/exchange.h"
#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "common/loop/loop_threads.h"
#include "common/metrics/metrics.h"
#include "common/net/tcp_dialer.h"
#include "common/rpc/lasting_calls.h"
#include "common/rpc/local_target.h"
#include "common/rpc/server.h"
#include "common/rpc/server_metrics.h"
#include "common/tls/reloading_context.h"
#include "common/trace/tracer.h"
#include "etcd/access/http_caller.h"
#include "etcd/gateway/gateway.h"
#include "etcd/v2keys/expiry.h"
#include "etcd/v2keys/service.h"
#include "proxy/admin/admin.h"
#include "proxy/advertise/roster.h"
#include "proxy/api/services.h"
#include "proxy/call_log.h"
#include "proxy/identity/certificate_locks.h"
#include "proxy/identity/voucher.h"
#include "proxy/key_space/key_space.h"
#include "proxy/mirror/keeper.h"
#include "proxy/process.h"
#include "proxy/quota/shared_brake.h"
#include "proxy/remote_certificates.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/endpoint_table.h"
#include "proxy/upstream/member_sync.h"
#include "proxy/upstream/preferred_dialer.h"
#include "proxy/upstream/upstream.h"
#include "proxy/usage/service.h"

namespace gatehouse::proxy {

struct RouteOptions {
  std::vector<std::string> hosts;  // whose requests are its own; canonical
  upstream::Options upstream;      // the route adds its dialers, account, voucher, table and brake
  rpc::SubchannelOptions connection;
  api::Options services;
  rpc::ServerLimits server;
  std::shared_ptr<etcd::TokenCache::Tokens> shared_tokens;  // null: each loop has its own
  gateway::Limits gateway;
  uint64_t connect_timeout_ms = 5000;
  std::string name = "loop 0";  // on the pages below /debug/
  uint64_t member_sync_interval_ms = 0;  // 0: off
  std::vector<net::Address> own_addresses;  // where the proxy listens
  bool tls_unless_stated = false;        // endpoints without a scheme speak TLS
  std::string tls_server_name;  // that members' certificates must have; "": that of each endpoint
  bool feeds_mirrors = false;            // one loop of several does
  bool log_calls = false;                // --experimental-enable-grpc-logging
  std::string key_namespace;             // "": none
  std::optional<v2keys::Options> v2;     // --enable-v2
  bool ends_v2_nodes = false;            // one loop of several does
  bool private_names = false;            // see usage::RouteUsage
  bool idle_method_metrics = true;       // --metrics-idle-methods
};

// What the loops have in common of one route. Outlives them.
struct Shared {
  // The empty name is that of the route which takes what no other does: its metrics are the
  // process's own, those of the others have the name as a label.
  Shared(Process& the_process, std::string the_name, RouteOptions the_options,
         const mirror::MirrorsOptions& mirrors_options);

  Process& process;
  const std::string name;
  const RouteOptions options;
  const log::Logger logger = process.logger;
  std::optional<metrics::Registry> own_registry;
  metrics::Registry& registry;
  const upstream::Metrics upstream_metrics{registry};
  upstream::EndpointTable endpoints;
  quota::SharedBrake brake;
  const gateway::Metrics gateway_metrics{registry, "gatehouse_proxy_rest",
                                         options.idle_method_metrics};
  usage::RouteUsage usage{process.local_clients, options.private_names};
  mirror::Mirrors mirrors;
  // Null where mirrors leave nothing on disk; else with a thread that may wait for it.
  std::unique_ptr<loop::LoopThreads> disk_thread;
  std::unique_ptr<mirror::CopyDirectory> mirror_copies;
  const mirror::Metrics mirror_metrics{registry};
  std::optional<api::Order> order;                  // --experimental-serializable-ordering
  std::optional<upstream::Account> account;         // the proxy's own, where it has one
  std::unique_ptr<identity::Voucher> voucher;       // where certificates name users
  advertise::Roster registered;                     // empty without --resolver-prefix
  // Towards members; null where no endpoint wants TLS. The second offers HTTP/1.1 only.
  std::unique_ptr<tls::ReloadingContext> member_tls;
  std::unique_ptr<tls::ReloadingContext> member_http_tls;
};

class Route {
 public:
  // On the loop's thread, as is everything else, destruction included. `options` are those of
  // `shared` as this loop has them; `tracer` is null where calls have no spans. All that is
  // referred to outlives it.
  Route(loop::EventLoop& loop, Shared& shared, const RouteOptions& options, trace::Tracer* tracer,
        rpc::LastingCalls& lasting);

  // For gRPC's requests.
  std::unique_ptr<http::StreamHandler> start_call(http::ServerStream& stream);

  // The proxy is stopping: after a moment, ends watches and waiting Lock and Campaign calls.
  void end_waiting_calls();

  api::WatchService& watches() { return from_mirrors_.watch; }
  gateway::Gateway& rest() { return gateway_; }
  v2keys::Service* v2() { return v2_.get(); }  // null without --enable-v2
  const admin::Context& admin_context() const { return admin_; }
  etcd::PasswordTarget& local() { return with_passwords_; }
  // For calls with the proxy's own user. They are not confined to the namespace.
  etcd::PasswordTarget& as_proxy() { return as_proxy_; }
  const Shared& shared() const { return shared_; }
  etcd::TokenCache& tokens() { return tokens_; }
  usage::Recorder& recorder() { return recorder_; }
  upstream::Upstream& members() { return upstream_; }
  const identity::Voucher* voucher() const { return shared_.voucher.get(); }  // may be null

  void set_endpoints(const std::vector<std::string>& endpoints) {
    upstream_.set_endpoints(endpoints);
  }

 private:
  void show();
  net::TcpDialer& dialer_for(const std::string& address, net::TcpDialer& over_tls);
  rpc::SubchannelOptions connection_for(const std::string& address) const;

  loop::EventLoop& loop_;
  Shared& shared_;
  const RouteOptions options_;
  env::SystemEntropy entropy_;
  net::TcpDialer clear_;
  net::TcpDialer tls_;
  net::TcpDialer http_tls_;
  rpc::ServerMetrics server_metrics_;
  CallLog call_log_;
  usage::Recorder recorder_{
      loop_, *shared_.usage.meter,
      usage::recorder_options(shared_.usage, voucher(), shared_.process.audit.get(), shared_.name,
                              {shared_.brake, *shared_.usage.local_clients,
                               shared_.process.background, shared_.logger})};
  rpc::LastingCalls waiting_calls_;
  std::optional<env::Timer> waiting_calls_timer_;
  std::optional<key_space::KeySpace> key_space_;  // where there is a namespace
  std::optional<rpc::Server> confined_;           // the services, then: `server_` has them within it
  rpc::Server server_;
  upstream::Upstream upstream_;
  api::KeepAlives keep_alives_;
  api::FromMirrors from_mirrors_;
  std::optional<mirror::Keeper> keeper_;  // of the loop that feeds them
  std::optional<identity::CertificateLocks> certificate_locks_;
  rpc::LocalTarget local_;
  etcd::TokenCache tokens_{local_, options_.shared_tokens};
  etcd::PasswordTarget with_passwords_{loop_, local_, tokens_};
  gateway::Gateway gateway_;
  // Where v2 is served, out of our own services.
  std::unique_ptr<rpc::LocalTarget> for_v2_;
  std::unique_ptr<rpc::CallTarget> v2_splitter_;
  std::unique_ptr<v2keys::Service> v2_;
  // Of the loop that ends v2's nodes, which the proxy does for itself.
  upstream::Target own_calls_;
  upstream::Target own_watches_;
  etcd::PasswordTarget as_proxy_{loop_, own_calls_, tokens_};
  std::optional<v2keys::Expiry> v2_expiry_;
  upstream::PreferredDialer http_dialer_;
  const admin::Context admin_;
  std::unique_ptr<upstream::MemberSync> member_sync_;
  std::optional<MemberHandshakes> member_handshakes_;  // on the first loop, with TLS
  std::vector<std::unique_ptr<debug::Pages::Source>> sources_;
};

}  // namespace gatehouse::proxy
