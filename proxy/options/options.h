// Options: what the proxy is told by flags, environment and file, read and checked.
//
// Two command lines mean the same:
//   gatehouse-proxy --endpoints a:2379                     Go's flag rules; exit code 2
//   gatehouse-proxy grpc-proxy start --endpoints=a:2379    as etcd's: cobra's rules
// Both take the variables GATEHOUSE_PROXY_<FLAG> and --config-file. A flag beats the environment,
// which beats the file. (The options of `gatehouse-proxy gateway start` are in gateway/options.h.)
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "common/config/config.h"
#include "common/log/log.h"
#include "common/net/address.h"
#include "common/otlp/exporter.h"
#include "common/tls/options.h"
#include "common/web/browsers.h"
#include "etcd/usage/audit_options.h"
#include "proxy/host/declarations/declared_files.h"
#include "proxy/host/dns/zones.h"
#include "proxy/limits/client_limits.h"
#include "proxy/upstream/picker.h"

namespace gatehouse::proxy {

// What gRPC framing and the request around a value may add to --max-request-bytes, as in etcd's
// server (grpcOverheadBytes).
inline constexpr size_t kRequestOverheadBytes = 512 * 1024;

// Durations are whole milliseconds, anything shorter counts as one; 0 is "off" where a comment says
// so and refused elsewhere.

// Where requests go, and what their clients see there.
struct Destination {
  std::string advertise_client_url;  // "": MemberList tells the members' own URLs
  std::string key_namespace;         // "": clients see all keys

  // -- the members
  std::vector<std::string> endpoints;  // as net::parse_address takes them
  bool endpoints_given = false;        // or the default
  std::chrono::milliseconds endpoints_auto_sync_interval{0};  // 0: off
  std::string discovery_srv;                                  // "": off
  std::string discovery_srv_name;
  bool insecure_discovery = false;
  std::chrono::milliseconds dial_keepalive_time{0};  // our pings to members; 0: off
  std::chrono::milliseconds dial_keepalive_timeout{20'000};
  bool permit_without_stream = false;
  size_t max_send_bytes = size_t{10} << 20;  // of a message to a member
  size_t max_recv_bytes = INT32_MAX;    // of a message from a member
  upstream::Balancer balancer = upstream::Balancer::kLeastRequest;
  bool serializable_ordering = false;  // --experimental-serializable-ordering
  std::vector<std::string> preferred_endpoints;         // as endpoints; empty: all alike
  uint32_t max_requests_per_member = 0;                 // 0: any number
  std::chrono::milliseconds slow_start_window{10'000};  // 0: off
  std::chrono::milliseconds health_check_interval{2000};
  std::chrono::milliseconds connect_timeout{5000};
  std::chrono::milliseconds outage_wait{3'600'000};  // 0: off

  // TLS towards members; used for endpoints that say https:// or unixs:, and for those that do not
  // say when tls_unless_stated (--cacert, --cert or --key is given, as in etcd's client).
  tls::ClientOptions member_tls;
  bool tls_unless_stated = false;

  std::string user;  // as whom the proxy itself asks the members; "": as nobody
  std::string password;
  std::string user_token_key;  // signs tokens for clients with a certificate; "": none
  std::string user_token_method = "RS256";

  // -- mirrors
  std::vector<std::string> mirror_prefixes;  // of keys as clients see them; "": all
  bool mirror_by_use = true;  // others are made of what is read often
  bool mirror_borrow_for_watches = false;
  std::chrono::milliseconds mirror_idle_timeout{300'000};
  size_t mirror_max_bytes = size_t{1} << 30;
  std::string mirror_dir;  // "": nothing on disk
  std::chrono::milliseconds max_stale{0};  // 0: without end
  std::chrono::milliseconds max_stale_permissions{0};  // 0: disabled

  bool nowhere() const { return endpoints.empty() && discovery_srv.empty(); }
};

// The destination is that of requests that no route takes; where there are routes, it may be
// nowhere.
struct Options : Destination {
  // -- where clients connect
  std::vector<net::Address> listen_addresses;  // at least one
  std::string listen_addr;                     // the same as written, for the log
  bool listen_addr_given = false;
  // The log goes only to a terminal, and no format was chosen for it.
  bool log_is_for_a_person = false;
  std::optional<net::Address> metrics_address;
  bool metrics_idle_methods = false;
  std::string resolver_address;  // advertise_client_url without a scheme that was not given
  std::string resolver_prefix;                         // "": this proxy is not registered
  int64_t resolver_ttl_s = 0;                          // at least 1 where there is a prefix
  size_t max_request_bytes = max_send_bytes;           // of a REST body
  uint32_t max_concurrent_streams = UINT32_MAX;        // per connection
  limits::Options client_limits;
  size_t response_memory_bytes = 0;                          // 0: from the available memory
  std::chrono::milliseconds response_stall_timeout{30'000};  // 0: off
  web::BrowserRules browsers;
  std::chrono::milliseconds keepalive_min_time{5000};  // clients that ping more often are cut off
  std::chrono::milliseconds keepalive_interval{7'200'000};  // our pings to clients; 0: off
  std::chrono::milliseconds keepalive_timeout{20'000};
  std::chrono::milliseconds drain_timeout{10'000};  // 0: running requests are cut off
  std::chrono::milliseconds upgrade_timeout{60'000};

  // The limit of a gRPC message from a client.
  size_t max_receive_bytes() const { return max_request_bytes + kRequestOverheadBytes; }

  // TLS towards clients, if any. Under auto_tls its cert_file and key_file are empty: whoever
  // starts the listeners makes them below data_dir.
  std::optional<tls::ServerOptions> client_tls;
  bool auto_tls = false;
  uint32_t self_signed_cert_validity_years = 1;
  std::string data_dir;
  bool data_dir_given = false;

  // -- requests with a destination of their own: in what they do not say it is as above
  struct Route : Destination {
    std::string name;                            // of letters, digits, '-', '_' and '.'
    std::vector<std::string> hosts;              // by which clients call the proxy; canonical
    std::vector<net::Address> listen_addresses;  // all that comes there is the route's
  };
  std::vector<Route> routes;

  // -- names, in the keys of the requests that no route takes
  std::optional<net::Address> dns_address;  // TCP's kind; nothing: DNS is not answered
  dns::Zones dns;                           // its prefix as clients see the keys
  bool dns_public = false;                  // DNS also answers if the cluster has authentication

  // -- the services of this host (local_services/declaration.h), which config_file may have, too
  std::string dry_run_template;                   // a path or "all"; "": serve
  std::string render_template;                    // likewise
  std::string services_dir;                       // "": none
  std::string services_domain = "cluster.local";  // of their names
  std::string services_address;                   // "": that by which the members are reached
  std::string services_group;
  std::string services_socket;
  std::chrono::seconds services_ttl{15};
  std::chrono::seconds services_linger{10};
  std::chrono::seconds services_retention{0};
  bool services_track_lost_hosts = true;

  // -- the process
  std::string config_file;  // "": none
  uint32_t threads = 0;    // 0: as many as the machine has cores
  bool log_calls = false;  // --experimental-enable-grpc-logging
  bool enable_v2 = false;
  std::string v2_key_prefix = "/v2";
  std::optional<otlp::Options> tracing;
  usage::AuditOptions audit;
  log::Options log;        // of --log-level, --log-format, --log-outputs, --debug

  // For the log: every option with its value, and what was odd.
  std::vector<std::pair<std::string, std::string>> effective;
  std::vector<std::string> warnings;
};

// Where services of this host are declared.
agent::Sources service_sources(const Options& options);

// A host as it is compared: in lower case, without the dot that may end it.
std::string canonical_host(std::string_view host);

// The options, or a text to print and the exit code to end with: help, version, or what is wrong.
using ParsedOptions = std::variant<Options, config::Exit>;

// argv as main() has it, `environ` its null-terminated "NAME=value" array. Reads --config-file and
// nothing else.
ParsedOptions parse_options(int argc, const char* const* argv, const char* const* environ);

}  // namespace gatehouse::proxy
