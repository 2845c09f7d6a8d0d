#include "proxy/settings.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <ctime>
#include <filesystem>
#include <thread>
#include <utility>

#include "common/net/address.h"
#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "common/tls/reload_log.h"
#include "common/tls/self_signed.h"
#include "etcd/gateway/refusal.h"
#include "etcd/stall_timeout.h"
#include "proxy/remote_certificates.h"
#include "proxy/upstream/discovery.h"

namespace gatehouse::proxy {

namespace {

uint64_t ms(std::chrono::milliseconds duration) { return static_cast<uint64_t>(duration.count()); }

rpc::SubchannelOptions connection_options(const Destination& destination) {
  rpc::SubchannelOptions connection;
  connection.connection.connect_timeout_ms = ms(destination.connect_timeout);
  connection.connection.keepalive_time_ms = ms(destination.dial_keepalive_time);
  connection.connection.keepalive_timeout_ms = ms(destination.dial_keepalive_timeout);
  connection.connection.keepalive_without_streams = destination.permit_without_stream;
  connection.connection.reset_on_close = true;
  // Every forwarded call can hold this much. It is widened for responses that keep flowing.
  connection.connection.http2.stream_window_bytes = 64 * 1024;
  // A member that comes back is wanted at once, and there are few of them: gRPC's two minutes
  // between attempts are made for thousands of clients of one server.
  connection.backoff.first_ms = 200;
  connection.backoff.max_ms = 1000;  // well below the TTL of a lease that needs the member
  return connection;
}

// What the operator says of this host beats what DNS tells all.
upstream::Places places_of(const Destination& destination, const Endpoints& endpoints) {
  upstream::Places places;
  for (const std::string& address : destination.preferred_endpoints) places.set(address, {});
  if (!destination.preferred_endpoints.empty()) return places;
  for (const DiscoveredMember& member : endpoints.discovered) {
    // Weight 0 is "hardly ever" beside others, and nothing where all have it (RFC 2782).
    places.set(member.address, {member.priority, std::max<uint32_t>(member.weight, 1)});
  }
  return places;
}

bool want_tls(const std::vector<std::string>& endpoints) {
  return std::any_of(endpoints.begin(), endpoints.end(), [](const std::string& endpoint) {
    const Result<net::Address> address = net::parse_address(endpoint);
    return address.ok() && address->tls();
  });
}

// `options` for what all routes have in common.
RouteOptions route_options(const Options& options, const Destination& destination,
                           const Endpoints& endpoints) {
  RouteOptions route;
  route.upstream.endpoints = endpoints.urls;
  route.upstream.places = places_of(destination, endpoints);
  route.upstream.balancer = destination.balancer;
  route.upstream.slow_start_ms = ms(destination.slow_start_window);
  route.upstream.probe_interval_ms = ms(destination.health_check_interval);
  // A long interval saves requests, and must not also delay the escape from a dead connection.
  route.upstream.probe_timeout_ms =
      std::min(route.upstream.probe_timeout_ms, route.upstream.probe_interval_ms);
  route.upstream.max_calls = destination.max_requests_per_member;
  route.upstream.outage_wait_ms = ms(destination.outage_wait);
  route.upstream.namespace_bytes = destination.key_namespace.size();
  route.connection = connection_options(destination);
  route.services.limits = {destination.max_send_bytes, destination.max_recv_bytes};
  route.services.advertise_client_url = destination.advertise_client_url;
  if (const uint64_t max_age_ms = ms(destination.max_stale_permissions); max_age_ms > 0) {
    route.services.stale_permissions = std::make_shared<api::StalePermissions>(max_age_ms);
    route.shared_tokens = std::make_shared<etcd::TokenCache::Tokens>();
  }
  route.key_namespace = destination.key_namespace;
  route.server.max_receive_bytes = options.max_receive_bytes();
  route.gateway.max_send_bytes = route.services.limits.max_send_bytes;
  route.gateway.max_receive_bytes = route.services.limits.max_receive_bytes;
  route.gateway.max_body_bytes = max_body_bytes(options);
  route.connect_timeout_ms = ms(destination.connect_timeout);
  route.member_sync_interval_ms = ms(destination.endpoints_auto_sync_interval);
  route.own_addresses = options.listen_addresses;
  for (const Options::Route& each : options.routes) {
    std::ranges::copy(each.listen_addresses, std::back_inserter(route.own_addresses));
  }
  route.tls_unless_stated = destination.tls_unless_stated;
  // Any public authority vouches for hosts of their own; only the domain says whose they are.
  if (destination.member_tls.ca_file.empty()) route.tls_server_name = destination.discovery_srv;
  route.idle_method_metrics = options.metrics_idle_methods;
  route.log_calls = options.log_calls;
  route.private_names =
      !destination.member_tls.cert_file.empty() ||
      (options.client_tls && options.client_tls->client_auth != tls::ClientAuth::kNone);
  if (options.enable_v2) {
    // Only the member may time a write out: the proxy's error would not stop it.
    route.v2.emplace(v2keys::Options{
        .prefix = options.v2_key_prefix, .request_timeout_ms = 0, .one_member = false});
  }
  return route;
}

mirror::MirrorsOptions mirrors_options(const Destination& destination) {
  mirror::MirrorsOptions mirrors{.max_bytes = destination.mirror_max_bytes,
                                 .max_stale_ms = ms(destination.max_stale),
                                 .automatic = destination.mirror_by_use,
                                 .idle_ms = ms(destination.mirror_idle_timeout),
                                 .borrow_for_watches = destination.mirror_borrow_for_watches,
                                 .saved = !destination.mirror_dir.empty()};
  for (const std::string& prefix : destination.mirror_prefixes) {
    mirrors.prefixes.push_back(destination.key_namespace + prefix);
  }
  return mirrors;
}

// DNS has its own mirror even within a wider one, which other keys can push over the limit.
void add_dns_mirror(const Options& options, mirror::MirrorsOptions& mirrors) {
  mirrors.internal_prefix = dns_zones(options).prefix + '/';
  mirrors.internal_is_public = options.dns_public;
  if (std::ranges::count(mirrors.prefixes, mirrors.internal_prefix) == 0) {
    mirrors.prefixes.push_back(mirrors.internal_prefix);
  }
}

// Where the mirrors of a route leave their copies; each has a place of its own.
Status open_mirror_copies(const Destination& destination, env::FileSystem& files, Shared& shared) {
  if (destination.mirror_dir.empty()) return Status();
  const std::string own = shared.name.empty() ? "" : "/route-" + shared.name;
  shared.disk_thread = std::make_unique<loop::LoopThreads>("proxy-disk", 1);
  const auto open = [&] {
    return mirror::CopyDirectory::open(files, destination.mirror_dir + own,
                                       shared.mirrors.options().prefixes, (*shared.disk_thread)[0],
                                       nullptr, /*lock_later=*/shared.process.has_predecessor);
  };
  auto copies = open();
  // A proxy that has just been told to stop holds the lock until it has saved its mirrors.
  for (int i = 0; i < 100 && copies.status().code() == StatusCode::kFailedPrecondition; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    copies = open();
  }
  if (!copies.ok()) return copies.status().with_context("--mirror-dir");
  shared.mirror_copies = *std::move(copies);
  return Status();
}

// TLS towards members, where an endpoint or the cluster's member list may want it.
Status load_member_tls(const Destination& destination, const std::vector<std::string>& endpoints,
                       Shared& shared) {
  if (!destination.tls_unless_stated && !want_tls(endpoints)) return Status();

  const auto on_reload = [logger = shared.logger](const Status& result) {
    tls::log_reload(logger, "dialing", result);
  };
  tls::ClientOptions client = destination.member_tls;
  client.alpn = {"h2"};
  auto for_calls = tls::ReloadingContext::client(client, on_reload);
  if (!for_calls.ok()) return for_calls.status().with_context("--cacert, --cert or --key");
  client.alpn = {"http/1.1"};
  auto for_http = tls::ReloadingContext::client(client, on_reload);
  if (!for_http.ok()) return for_http.status();
  for (const std::string& warning : tls::warnings(*(*for_calls)->current())) {
    LOG_WARN(shared.logger, warning);
  }
  shared.member_tls = std::move(*for_calls);
  shared.member_http_tls = std::move(*for_http);
  tls::add_file_metrics(shared.registry, "member-dial", shared.member_tls.get());
  add_remote_expiry(shared.registry, "member-dial", "member", shared.member_tls.get(),
                    shared.logger);
  return Status();
}

advertise::Registration::Options registration_options(const Options& options) {
  char host_name[HOST_NAME_MAX + 1] = {};
  gethostname(host_name, HOST_NAME_MAX);
  return {options.resolver_prefix, options.resolver_address, host_name, options.resolver_ttl_s};
}

std::optional<net::Address> metrics_address_of(const Options& options) {
  using Security = net::Address::Security;
  std::optional<net::Address> address = options.metrics_address;
  if (!address || address->kind != net::Address::Kind::kTcp) return std::nullopt;
  if (options.client_tls && address->security != Security::kClear)
    address->security = Security::kTls;
  return address;
}

}  // namespace

agent::AgentOptions agent_options(const Options& options) {
  std::error_code ignored;
  return {.services = {.prefix = dns_zones(options).prefix,
                       .domain = options.services_domain,
                       .lease = {.ttl_s = options.services_ttl.count(),
                                 .linger_s = options.services_linger.count()},
                       .retention_s = options.services_retention.count(),
                       .host_name = service_sources(options).host_name,
                       .installation = std::filesystem::weakly_canonical(
                           std::filesystem::absolute(options.data_dir, ignored), ignored),
                       .always_observe = !options.services_dir.empty() || options.dns_address,
                       .tracks_lost_hosts = options.services_track_lost_hosts,
                       .has_files = service_sources(options).any(),
                       .group = options.services_group,
                       .metrics_address = metrics_address_of(options)},
          .host_address = options.services_address,
          .key_namespace = options.key_namespace,
          // Rendering takes several times the memory of its input.
          .max_input_bytes = options.mirror_max_bytes / 4,
          .resolver = options.resolver_prefix.empty()
                          ? std::nullopt
                          : std::optional(registration_options(options))};
}

size_t max_body_bytes(const Options& options) {
  return options.max_receive_bytes() / 3 * 4 + 64 * 1024;
}

dns::Zones dns_zones(const Options& options) {
  return {options.dns.names, options.key_namespace + options.dns.prefix};
}

httpio::HttpServerOptions server_options(const Options& options) {
  httpio::HttpServerOptions server;
  // As a member: etcd's default is no limit; so many cost some 200 MB.
  server.connection.http2.max_concurrent_streams =
      options.max_concurrent_streams == UINT32_MAX ? 100'000 : options.max_concurrent_streams;
  server.connection.http2.min_ping_interval_ms = ms(options.keepalive_min_time);
  server.connection.keepalive_interval_ms = ms(options.keepalive_interval);
  server.connection.keepalive_timeout_ms = ms(options.keepalive_timeout);
  server.connection.stall_timeout = etcd::StallTimeout{ms(options.response_stall_timeout)};
  server.connection.refuse = gateway::refuse_request;
  server.connection.is_watch = gateway::is_watch_path;
  return server;
}

Result<std::unique_ptr<tls::ReloadingContext>> load_client_tls(const Options& options) {
  if (!options.client_tls) return std::unique_ptr<tls::ReloadingContext>();
  tls::ServerOptions server = *options.client_tls;
  if (options.auto_tls) {
    std::vector<std::string> hosts;
    for (const net::Address& address : options.listen_addresses) {
      const bool named = address.kind == net::Address::Kind::kTcp && !address.host.empty();
      hosts.push_back(named ? address.host : "localhost");
    }
    for (const Options::Route& route : options.routes) {
      hosts.insert(hosts.end(), route.hosts.begin(), route.hosts.end());
    }
    Result<tls::SelfSigned> files = tls::make_self_signed(
        options.data_dir + "/fixtures/proxy", hosts, options.self_signed_cert_validity_years);
    if (!files.ok()) return files.status();
    server.cert_file = files->cert_file;
    server.key_file = files->key_file;
  }
  return tls::ReloadingContext::server(std::move(server));
}

Result<Routes> load_routes(const Options& options, Process& process, env::FileSystem& files) {
  Routes routes;
  const auto load = [&](std::string name, std::vector<std::string> hosts,
                        const Destination& destination) -> Status {
    const Result<Endpoints> endpoints = find_endpoints(destination, process.logger);
    if (!endpoints.ok()) return endpoints.status();
    RouteOptions route = route_options(options, destination, *endpoints);
    route.hosts = std::move(hosts);
    mirror::MirrorsOptions mirrors = mirrors_options(destination);
    if (name.empty() && options.dns_address) add_dns_mirror(options, mirrors);
    routes.push_back(
        std::make_unique<Shared>(process, std::move(name), std::move(route), mirrors));
    Shared& shared = *routes.back();
    if (destination.serializable_ordering) shared.order.emplace(shared.registry);
    GATEHOUSE_RETURN_IF_ERROR(open_mirror_copies(destination, files, shared));
    if (!destination.user.empty()) shared.account.emplace(destination.user, destination.password);
    if (!destination.user_token_key.empty()) {
      Result<std::unique_ptr<identity::Voucher>> voucher =
          identity::Voucher::open({destination.user_token_method, destination.user_token_key},
                                  [] { return static_cast<int64_t>(std::time(nullptr)); });
      if (!voucher.ok()) return voucher.status().with_context("--user-token-key");
      shared.voucher = *std::move(voucher);
    }
    return load_member_tls(destination, endpoints->urls, shared);
  };
  for (const Options::Route& route : options.routes) {
    const Status status = load(route.name, route.hosts, route);
    if (!status.ok()) return status.with_context("route " + route.name);
  }
  if (!options.nowhere()) GATEHOUSE_RETURN_IF_ERROR(load("", {}, options));
  return routes;
}

void change_account(const Routes& routes, const std::string& name, const Destination& destination) {
  for (const auto& route : routes) {
    if (route->name != name || !route->account) continue;
    route->account->change(destination.user, destination.password);
  }
}

Status check_new_endpoints(const Destination& destination, const Shared& shared) {
  if (!destination.discovery_srv.empty()) {
    return Status(StatusCode::kFailedPrecondition, "--discovery-srv names the members");
  }
  if (destination.nowhere()) {
    return Status(StatusCode::kFailedPrecondition, "there are none");
  }
  // The new endpoints may be another cluster, which must not get the credentials of the old one.
  if ((shared.voucher && shared.voucher->key_file() != destination.user_token_key) ||
      (shared.account && (shared.account->name() != destination.user ||
                          shared.account->credentials().password != destination.password))) {
    return Status(StatusCode::kFailedPrecondition,
                  "--user or --user-token-key differs for the new endpoints: restart the proxy");
  }
  // Nor may it get keys outside the namespace, or clear text, that the file means for it.
  if (shared.options.key_namespace != destination.key_namespace ||
      shared.options.tls_unless_stated != destination.tls_unless_stated) {
    return Status(StatusCode::kFailedPrecondition,
                  "--namespace or the use of TLS differs for the new endpoints: restart the proxy");
  }
  if (want_tls(destination.endpoints) && shared.member_tls == nullptr) {
    return Status(StatusCode::kFailedPrecondition,
                  "no endpoint used TLS at startup; restart the proxy to enable it");
  }
  return Status();
}

}  // namespace gatehouse::proxy
