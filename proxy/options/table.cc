#include "proxy/options/table.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "common/net/address.h"
#include "common/otlp/options.h"
#include "etcd/v2keys/prefix.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::proxy {

namespace {

using config::Option;
using config::Type;
using config::Value;
using OptionList = std::vector<Option>;

// Far above any sane machine: a slip of the finger must not start a million threads.
constexpr uint64_t kMaxThreads = 256;
// gRPC's length prefix has 32 bits; etcd's default is the largest signed one.
constexpr uint64_t kMaxMessageBytes = INT32_MAX;

template <uint64_t kMin, uint64_t kMax>
Status within(const Value& value) {
  const uint64_t number = std::get<uint64_t>(value);
  if (number >= kMin && number <= kMax) return Status();
  return invalid_argument("must be from " + std::to_string(kMin) + " to " + std::to_string(kMax));
}

Status not_negative(const Value& value) {
  if (std::get<std::chrono::nanoseconds>(value).count() >= 0) return Status();
  return invalid_argument("must not be negative");
}
Status v2_key_prefix(const Value& value) {
  return v2keys::check_key_prefix(std::get<std::string>(value));
}
template <int kMin, int kMax>
Status whole_seconds(const Value& value) {
  const auto duration = std::get<std::chrono::nanoseconds>(value);
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(duration);
  if (seconds == duration && seconds.count() >= kMin && seconds.count() <= kMax) return Status();
  return invalid_argument("must be whole seconds from " + std::to_string(kMin) + "s to " +
                          std::to_string(kMax) + "s");
}
Status above_zero(const Value& value) {
  if (std::get<std::chrono::nanoseconds>(value).count() > 0) return Status();
  return invalid_argument("must be above 0");
}

// Etcd's first, with etcd's names and defaults, then ours.
OptionList listening() {
  const std::string group = "Client connections";
  return {
      {.name = "listen-addr",
       .type = Type::kList,
       .default_text = "127.0.0.1:23790",
       .group = group,
       .help = "comma-separated addresses to listen on for gRPC, REST and HTTP: host:port or "
               "unix:///path",
       .addresses = true},
      {"advertise-client-url", Type::kString, "", group,
       "address returned by MemberList; defaults to the first --listen-addr, with https:// if "
       "the proxy serves TLS; set it to \"\" to return the members' addresses"},
      {.name = "namespace",
       .type = Type::kString,
       .group = group,
       .help = "restrict clients to this key prefix; the proxy adds it to requests and strips it "
               "from responses",
       .in_items = true},
      {"resolver-prefix", Type::kString, "", group,
       "register this proxy under this key prefix so that clients can discover it"},
      {"resolver-ttl", Type::kInt64, "0", group,
       "TTL of the --resolver-prefix registration, in seconds"},
      {"metrics-addr", Type::kString, "", group,
       "additional URL that serves /metrics and the health checks, but not the API"},
      {"metrics-idle-methods", Type::kBool, "false", group,
       "export the series of each gRPC method and REST route before its first call; there are "
       "about 2,000"},
      {.name = "max-concurrent-streams",
       .type = Type::kUint32,
       .default_text = "4294967295",
       .group = group,
       .help = "maximum number of concurrent streams per client connection",
       .validate = within<1, UINT32_MAX>},
      {"max-connections-per-client", Type::kUint32, "0", group,
       "maximum number of connections per client IP address; 0 means unlimited"},
      {"max-requests-per-second-per-client", Type::kUint32, "0", group,
       "rate limit for gRPC and REST requests per client IP address, with a one-second burst; 0 "
       "means unlimited"},
      {"host-whitelist", Type::kList, "", group,
       "comma-separated Host header values accepted on HTTP without TLS, or * for all; by default, "
       "local browsers must use one of the server's own names"},
      {"cors", Type::kList, "", group,
       "comma-separated origins (http://host:port) whose web pages may call the server, or * for "
       "all; by default, only its own pages may"},
      {"response-memory-bytes", Type::kBytes, "0", group,
       "memory budget for sharing, prefetching and compressing large responses; 0 means 1/16 of "
       "the "
       "available memory, between 16 and 128 MiB"},
      {.name = "response-stall-timeout",
       .type = Type::kDuration,
       .default_text = "30s",
       .group = group,
       .help = "cancel a large response if the client stops reading it for this long; 0 disables",
       .validate = not_negative},
      {.name = "grpc-keepalive-min-time",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help =
           "minimum interval between client pings; clients that ping more often are disconnected",
       .validate = not_negative},
      {.name = "grpc-keepalive-interval",
       .type = Type::kDuration,
       .default_text = "2h",
       .group = group,
       .help = "ping a client connection after it has been idle this long; 0 disables pings",
       .validate = not_negative},
      {.name = "grpc-keepalive-timeout",
       .type = Type::kDuration,
       .default_text = "20s",
       .group = group,
       .help = "close a client connection if a ping is not answered within this time",
       .validate = above_zero},
      {.name = "max-request-bytes",
       .type = Type::kBytes,
       .default_text = "10MiB",
       .group = group,
       .help = "maximum size of a client request; if unset, it follows --max-send-bytes down to "
               "1.5MiB; as in etcd, gRPC messages may be 512KiB larger",
       .validate = within<1, kMaxRequestBytes>},
      {"enable-v2", Type::kBool, "false", group, "serve the v2 API (/v2/keys) from the v3 store"},
      {.name = "v2-key-prefix",
       .type = Type::kString,
       .default_text = "/v2",
       .group = group,
       .help = "v3 key prefix under which v2 keys are stored; may be empty",
       .validate = v2_key_prefix},
      {.name = "drain-timeout",
       .type = Type::kDuration,
       .default_text = "10s",
       .group = group,
       .help = "time allowed for in-flight requests to finish after SIGTERM or an upgrade",
       .validate = not_negative},
      {.name = "upgrade-timeout",
       .type = Type::kDuration,
       .default_text = "1m",
       .group = group,
       .help = "time allowed for the new process to load its mirrors after \"gatehouse-proxy "
               "upgrade\" or SIGUSR2; otherwise the old process keeps serving",
       .validate = above_zero},
  };
}

OptionList client_tls() {
  const std::string group = "Client TLS";
  return {
      {"cert-file", Type::kString, "", group, "TLS certificate presented to clients"},
      {"key-file", Type::kString, "", group, "private key for --cert-file"},
      {"trusted-ca-file", Type::kString, "", group,
       "CA bundle for verifying clients; setting it makes client certificates mandatory"},
      {"client-cert-auth", Type::kBool, "false", group,
       "require client certificates; implied by --trusted-ca-file. Set it to false to let a proxy "
       "with --cert serve other hosts without them"},
      {"client-crl-file", Type::kString, "", group,
       "certificate revocation list (CRL) for client certificates"},
      {.name = "user-token-key",
       .type = Type::kString,
       .default_text = "",
       .group = group,
       .help = "private key of the members' --auth-token=jwt; with it, a client without a token is "
               "authenticated as the user named in its certificate; a route with its own endpoints "
               "does not inherit it",
       .in_items = true},
      {.name = "user-token-method",
       .type = Type::kString,
       .default_text = "RS256",
       .group = group,
       .help = "JWT signing method for --user-token-key; must match the members' sign-method",
       .in_items = true},
      {"auto-tls", Type::kBool, "false", group,
       "generate a self-signed certificate at startup and present it to clients"},
      {.name = "self-signed-cert-validity",
       .type = Type::kUint32,
       .default_text = "1",
       .group = group,
       .help = "validity of generated self-signed certificates, in years",
       .validate = within<1, 100>},
      {"data-dir", Type::kString, "", group,
       "directory for the --auto-tls certificate and for services added or drained at run time; "
       "by default, gatehouse-proxy/PORT below $XDG_STATE_HOME, ~/.local/state or, for root, "
       "/var/lib"},
      {"listen-cipher-suites", Type::kList, "", group,
       "comma-separated TLS 1.2 cipher suites, by IANA name"},
      {.name = "tls-min-version",
       .type = Type::kEnum,
       .default_text = "TLS1.2",
       .group = group,
       .help = "minimum TLS version",
       .choices = {"TLS1.2", "TLS1.3"}},
      {.name = "tls-max-version",
       .type = Type::kEnum,
       .default_text = "",
       .group = group,
       .help = "maximum TLS version; defaults to the highest supported",
       .choices = {"", "TLS1.2", "TLS1.3"}},
  };
}

OptionList members() {
  const std::string group = "Upstream cluster";
  return {
      {.name = "endpoints",
       .type = Type::kList,
       .default_text = "127.0.0.1:2379",
       .group = group,
       .help = "comma-separated member endpoints: host:port, http://, https:// or unix:///path",
       .addresses = true},
      {.name = "endpoints-auto-sync-interval",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "interval at which the endpoints are refreshed from the member list; 0 disables it",
       .validate = not_negative},
      {"discovery-srv", Type::kString, "", group,
       "DNS domain whose SRV records list the cluster members"},
      {"discovery-srv-name", Type::kString, "", group, "suffix added to the SRV service name"},
      {"insecure-discovery", Type::kBool, "false", group,
       "accept SRV records of members that do not use TLS"},
      {.name = "balancer",
       .type = Type::kEnum,
       .default_text = "least_request",
       .group = group,
       .help = "load balancing method; least_request prefers members with low latency and few "
               "requests in flight",
       .choices = {"round_robin", "least_request"}},
      {"experimental-serializable-ordering", Type::kBool, "false", group,
       "keep the revisions of each client's serializable reads monotonic across members"},
      {.name = "preferred-endpoints",
       .type = Type::kList,
       .group = group,
       .help =
           "endpoints to prefer, such as those in the same zone, while at least half of them are "
           "healthy",
       .addresses = true},
      {"max-requests-per-member", Type::kUint32, "0", group,
       "maximum number of in-flight requests per member, excluding watches; 0 means unlimited"},
      {.name = "slow-start-window",
       .type = Type::kDuration,
       .default_text = "10s",
       .group = group,
       .help = "time over which a recovered member ramps up to its full share of requests; 0 "
               "disables slow start",
       .validate = not_negative},
      {.name = "connect-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help =
           "timeout for connecting to a member, including name resolution and the TLS handshake",
       .validate = above_zero},
      {.name = "health-check-interval",
       .type = Type::kDuration,
       .default_text = "2s",
       .group = group,
       .help = "interval between health checks of each member",
       .validate = above_zero},
      {.name = "outage-wait",
       .type = Type::kDuration,
       .default_text = "1h",
       .group = group,
       .help = "time after the last member becomes unreachable during which gRPC calls wait and "
               "streams stay open; 0 disables waiting",
       .validate = not_negative},
      {.name = "dial-keepalive-time",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "ping a member after the connection has been idle this long, but at least 10s; 0 "
               "disables pings",
       .validate = not_negative},
      {.name = "dial-keepalive-timeout",
       .type = Type::kDuration,
       .default_text = "20s",
       .group = group,
       .help = "close a member connection if a ping is not answered within this time",
       .validate = above_zero},
      {"permit-without-stream", Type::kBool, "false", group,
       "ping members even when no request is in flight"},
      {.name = "max-send-bytes",
       .type = Type::kBytes,
       .default_text = "10MiB",
       .group = group,
       .help = "maximum size of a message sent to a member, which also applies its own limit",
       .validate = within<1, kMaxMessageBytes>},
      {.name = "max-recv-bytes",
       .type = Type::kBytes,
       .default_text = "2147483647",
       .group = group,
       .help = "maximum size of a message received from a member",
       .validate = within<1, kMaxMessageBytes>},
      {"cacert", Type::kString, "", group, "CA bundle for verifying members"},
      {"cert", Type::kString, "", group, "client certificate presented to members"},
      {"key", Type::kString, "", group, "private key for --cert"},
      {"insecure-skip-tls-verify", Type::kBool, "false", group,
       "do not verify the members' certificates; for testing only"},
      {.name = "user",
       .type = Type::kString,
       .group = group,
       .help = "name[:password] that the proxy uses for mirrors, registration and the member list "
               "when authentication is enabled; needs read access to all mirrored keys",
       .secret = true},
      {.name = "password",
       .type = Type::kString,
       .group = group,
       .help = "password for --user, which must then be a name without a colon",
       .secret = true},
  };
}

OptionList mirrors() {
  const std::string group = "Mirrors";
  return {
      {"mirror", Type::kList, "", group,
       "comma-separated key prefixes, relative to --namespace, whose reads and watches are served "
       "from memory; * mirrors all keys"},
      {"mirror-by-use", Type::kBool, "true", group,
       "also mirror repeatedly read or watched keys, if necessary with their readers' credentials, "
       "using up to a quarter of --mirror-max-bytes"},
      {"mirror-borrow-for-watches", Type::kBool, "false", group,
       "coalesce all clients' watches of keys that --user may not read, not only those of etcd's "
       "Go client; clients must log in and resume if a watch ends with Unavailable"},
      {.name = "mirror-idle-timeout",
       .type = Type::kDuration,
       .default_text = "5m",
       .group = group,
       .help = "drop a mirror created by --mirror-by-use after it has been unused this long",
       .validate = above_zero},
      {.name = "mirror-max-bytes",
       .type = Type::kBytes,
       .default_text = "0",
       .group = group,
       .help = "memory limit for all mirrors; a mirror that would exceed it is dropped; 0 means "
               "1GiB, or a quarter of the available memory if that is less"},
      {.name = "max-stale",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "how long mirrors keep serving serializable reads while no member is reachable; 0 "
               "means indefinitely",
       .validate = not_negative},
      {.name = "max-stale-permissions",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "while no member is available, let a client read mirrored keys if a member verified "
               "its permission within this period; 0 disables this",
       .validate = not_negative},
      {"mirror-dir", Type::kString, "", group,
       "save the --mirror prefixes and the DNS records in this directory so that a proxy "
       "restarted during an outage can serve them"},
      {"experimental-leasing-prefix", Type::kString, "", group,
       "accepted for compatibility with etcd; mirrors serve linearizable reads without leasing "
       "keys"},
  };
}

OptionList names() {
  const std::string group = "DNS";
  return {
      {"dns-addr", Type::kString, "", group,
       "host:port on which to serve DNS (UDP and TCP) from keys in the SkyDNS/CoreDNS format"},
      {"dns-zones", Type::kList, "", group, "comma-separated DNS zones to serve"},
      {"dns-prefix", Type::kString, "/skydns", group,
       "key prefix of the DNS records; it is mirrored automatically"},
      {"dns-public", Type::kBool, "", group,
       "serve DNS even when authentication is enabled; anyone can then query the records that "
       "--user can read"},
  };
}

Status services_domain(const Value& value) {
  const std::string& domain = std::get<std::string>(value);
  if (domain.empty() || dns::Name::parse(domain)) return Status();
  return invalid_argument("is not a domain name");
}

OptionList services() {
  const std::string group = "Local services";
  return {
      {"services-dir", Type::kString, "", group,
       "directory of .yaml files that declare this host's services and templates; a service is "
       "registered while its health check passes"},
      {.name = "dry-run-template",
       .group = group,
       .help = "print the result of the template with this source or destination, or of \"all\", "
               "and exit; no file is written and no command is run",
       .environment = std::string(config::kNoEnvironment),
       .key = std::string(config::kNoKey)},
      {.name = "render-template",
       .group = group,
       .help = "write the file of the template with this source or destination, or of \"all\", and "
               "exit; checks are run, but reload commands are not",
       .environment = std::string(config::kNoEnvironment),
       .key = std::string(config::kNoKey)},
      {.name = "services-domain",
       .type = Type::kString,
       .group = group,
       .help = "DNS domain of service names; defaults to the first forward zone of --dns-zones, or "
               "cluster.local",
       .validate = services_domain},
      {"services-address", Type::kString, "", group,
       "address at which other hosts reach this one; defaults to the local address of the "
       "connection to the members"},
      {.name = "services-ttl",
       .type = Type::kDuration,
       .default_text = "15s",
       .group = group,
       .help = "how long services stay registered after this host fails",
       .validate = whole_seconds<2, 3600>},
      {.name = "services-linger",
       .type = Type::kDuration,
       .default_text = "10s",
       .group = group,
       .help = "how long services stay registered after SIGTERM, so that a proxy restart does not "
               "deregister them",
       .validate = whole_seconds<0, 3600>},
      {"services-socket", Type::kString, "", group,
       "path of a Unix socket through which the proxy's user, its group and root manage this "
       "host's services without credentials"},
      {"services-group", Type::kString, "", group,
       "name of this host's group of application hosts; the host is then listed even without "
       "services, and Prometheus can discover it"},
      {"services-track-lost-hosts", Type::kBool, "true", group,
       "record and export the lost hosts of the whole cluster; a few proxies are enough for that, "
       "so the default is false with --services-group"},
      {.name = "services-retention",
       .type = Type::kDuration,
       .default_text = "72h",
       .group = group,
       .help =
           "how long services are listed as lost after this host fails; 0 disables the tracking "
           "of lost hosts",
       .validate = whole_seconds<0, 31'536'000>},
  };
}

OptionList process(CommandLine command_line) {
  const std::string group = "General";
  OptionList options = {
      {.name = "config-file",
       .type = Type::kString,
       .group = group,
       .help = "YAML or JSON configuration file with flag names as keys; flags and environment "
               "variables override it",
       .key = std::string(config::kNoKey)},
      {.name = "threads",
       .type = Type::kUint32,
       .default_text = "0",
       .group = group,
       .help = "number of event loop threads; 0 starts one per available CPU, up to 4",
       .validate = within<0, kMaxThreads>},
      {.name = "log-level",
       .type = Type::kEnum,
       .default_text = "info",
       .group = group,
       .help = "minimum level to log",
       .choices = {"debug", "info", "warn", "error", "panic", "fatal"},
       .synonyms = {{"warning", "warn"}, {"dpanic", "panic"}, {"", "info"}}},
      {.name = "log-format",
       .type = Type::kEnum,
       .default_text = "json",
       .group = group,
       .help = "log output format; at a terminal, the default is console",
       .choices = {"json", "console"}},
      {"log-outputs", Type::kList, "stderr", group,
       "comma-separated log destinations: stderr, stdout or file paths"},
      {"audit-log", Type::kString, "", group,
       "log writes, administrative requests and refusals as JSON to this file, stdout or stderr"},
      {"audit-log-reads", Type::kBool, "false", group, "also write reads to --audit-log"},
      {"debug", Type::kBool, "false", group, "same as --log-level=debug"},
      {"experimental-enable-grpc-logging", Type::kBool, "false", group, "log every request"},
      {"enable-pprof", Type::kBool, "false", group,
       "accepted for compatibility with etcd and ignored; use perf to profile"},
  };
  OptionList tracing = otlp::option_table(group, "gatehouse-proxy");
  std::move(tracing.begin(), tracing.end(), std::back_inserter(options));
  options.push_back({.name = "check-config",
                     .type = Type::kBool,
                     .group = group,
                     .help = "validate the configuration, print every error and exit; the exit "
                             "status is 1 if it is invalid",
                     .environment = std::string(config::kNoEnvironment),
                     .key = std::string(config::kNoKey)});
  if (command_line == CommandLine::kPlain) {
    options.push_back({.name = "version",
                       .type = Type::kBool,
                       .group = group,
                       .help = "print the version and exit",
                       .environment = std::string(config::kNoEnvironment),
                       .key = std::string(config::kNoKey)});
  }
  return options;
}

// They are called so in the log, in metrics and on pages.
Status route_name(const Value& value) {
  const std::string& name = std::get<std::string>(value);
  const auto fits = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  if (!name.empty() && std::all_of(name.begin(), name.end(), fits)) return Status();
  return invalid_argument("must be of letters, digits, '-', '_' and '.'");
}

Status host_names(const Value& value) {
  for (const std::string& host : std::get<std::vector<std::string>>(value)) {
    const Result<net::Address> address = net::parse_address(host + ":1");
    if (address.ok() && !address->host.empty() &&
        address->security == net::Address::Security::kUnstated) {
      continue;
    }
    return invalid_argument("\"" + host + "\" must be a host name without a port");
  }
  return Status();
}

// Those that only a route has.
config::Items routes() {
  return {
      .key = "routes",
      .help = "other clusters or namespaces that clients select by host name or listen address",
      .options = {
          {.name = "name",
           .type = Type::kString,
           .help = "route name used in logs and metrics",
           .validate = route_name},
          {.name = "hosts",
           .type = Type::kList,
           .help =
               "host names that select this route, matched against :authority or the Host header",
           .validate = host_names},
          {.name = "listen-addr",
           .type = Type::kList,
           .help = "additional listen addresses whose requests all use this route"},
          {.name = "advertise-client-url",
           .type = Type::kString,
           .help = "address returned by MemberList; defaults to the route's first listen-addr, or "
                   "else its first host"},
      }};
}

}  // namespace

config::Schema option_schema(CommandLine command_line) {
  config::Schema schema;
  schema.program = "gatehouse-proxy";
  schema.description =
      "A reverse proxy for etcd v3 clusters. Serves gRPC, REST and metrics on one port.";
  schema.env_prefix = "GATEHOUSE_PROXY_";
  if (command_line == CommandLine::kPlain) {
    schema.syntax = config::Syntax::kGoFlag;
  } else {
    schema.program += " grpc-proxy start";
    schema.syntax = config::Syntax::kCobra;
  }
  schema.examples = {
      {"Serve a cluster at 127.0.0.1:23790, with a web page at /ui",
       schema.program + " --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"},
      {"The same for a cluster with TLS and users, keeping /config/ in memory",
       schema.program + " --endpoints https://10.0.0.1:2379 --cacert ca.crt \\\n"
                        "--cert proxy.crt --key proxy.key --user proxy:PASSWORD --mirror /config/"},
      {"Validate a configuration file",
       schema.program + " --config-file proxy.yml --check-config"}};
  schema.main_flags = {"endpoints", "listen-addr", "cacert",    "cert",       "key",
                       "user",      "mirror",      "namespace", "config-file"};
  schema.config_file_option = "config-file";
  schema.items = routes();
  schema.keys_of_others = {"services", "templates"};
  schema.safeguards = {"config-file", "endpoints",       "namespace",       "cert-file",
                       "key-file",    "trusted-ca-file", "client-crl-file", "cacert",
                       "audit-log",   "discovery-srv"};
  OptionList destination = members();
  std::ranges::move(mirrors(), std::back_inserter(destination));
  for (Option& option : destination) option.in_items = true;
  for (OptionList& options :
       std::vector<OptionList>{listening(), client_tls(), std::move(destination), names(),
                               services(), process(command_line)}) {
    std::move(options.begin(), options.end(), std::back_inserter(schema.options));
  }
  return schema;
}

}  // namespace gatehouse::proxy
