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
#include "proxy/dns/name.h"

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
  const std::string group = "Where clients connect";
  return {
      {"listen-addr", Type::kList, "127.0.0.1:23790", group,
       "addresses for gRPC, REST and HTTP: host:port or unix:///path, several by comma"},
      {"advertise-client-url", Type::kString, "", group,
       "the address that MemberList returns; not given: the first of --listen-addr; empty: "
       "those of the members"},
      {.name = "namespace",
       .type = Type::kString,
       .group = group,
       .help = "prefix of all keys that clients see, without it, and can reach",
       .in_items = true},
      {"resolver-prefix", Type::kString, "", group,
       "register this proxy in the cluster below this key, for clients that find proxies there"},
      {"resolver-ttl", Type::kInt64, "0", group,
       "seconds after which the registration of a proxy that has gone ends"},
      {"metrics-addr", Type::kString, "", group,
       "another address for /metrics and /health only, as URL"},
      {.name = "max-concurrent-streams",
       .type = Type::kUint32,
       .default_text = "4294967295",
       .group = group,
       .help = "requests that one connection may have under way",
       .validate = within<1, UINT32_MAX>},
      {"max-connections-per-client", Type::kUint32, "0", group,
       "connections of one IP address; 0: any number"},
      {"max-requests-per-second-per-client", Type::kUint32, "0", group,
       "requests of one IP address, gRPC or REST, a second's worth at once; 0: any number"},
      {"host-whitelist", Type::kList, "*", group,
       "host names under which HTTP without TLS is served, or *"},
      {"cors", Type::kList, "*", group,
       "pages of the web that may call, as http://host:port, or *"},
      {.name = "grpc-keepalive-min-time",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "clients that ping more often than this are cut off",
       .validate = not_negative},
      {.name = "grpc-keepalive-interval",
       .type = Type::kDuration,
       .default_text = "2h",
       .group = group,
       .help = "how long a client connection may be silent before it is pinged; 0: never",
       .validate = not_negative},
      {.name = "grpc-keepalive-timeout",
       .type = Type::kDuration,
       .default_text = "20s",
       .group = group,
       .help = "how long a pinged client may take to answer",
       .validate = above_zero},
      {.name = "max-request-bytes",
       .type = Type::kBytes,
       .default_text = "1.5MiB",
       .group = group,
       .help = "the largest request, at least --max-send-bytes where this is not given; gRPC "
               "messages may have 512KiB more, as with etcd's members",
       .validate = within<1, kMaxRequestBytes>},
      {"enable-v2", Type::kBool, "false", group, "serve the v2 API, /v2/keys, on the v3 store"},
      {.name = "v2-key-prefix",
       .type = Type::kString,
       .default_text = "/v2",
       .group = group,
       .help = "what the keys of the v2 API begin with in v3; empty: nothing",
       .validate = v2_key_prefix},
      {.name = "drain-timeout",
       .type = Type::kDuration,
       .default_text = "500ms",
       .group = group,
       .help = "how long running requests may go on after SIGTERM, while nobody new is served; "
               "streams end at once",
       .validate = not_negative},
  };
}

OptionList client_tls() {
  const std::string group = "TLS towards clients";
  return {
      {"cert-file", Type::kString, "", group, "certificate to serve with"},
      {"key-file", Type::kString, "", group, "its key"},
      {"trusted-ca-file", Type::kString, "", group,
       "roots for clients' certificates, which it makes mandatory"},
      {"client-cert-auth", Type::kBool, "false", group,
       "require a client certificate; follows from --trusted-ca-file"},
      {"client-crl-file", Type::kString, "", group, "revoked client certificates"},
      {"user-token-key", Type::kString, "", group,
       "the private key of the members' --auth-token=jwt: clients without a token are then the "
       "users "
       "that their certificates name"},
      {"user-token-method", Type::kString, "RS256", group, "sign-method of the same"},
      {"auto-tls", Type::kBool, "false", group,
       "serve with a self-signed certificate made at the start"},
      {.name = "self-signed-cert-validity",
       .type = Type::kUint32,
       .default_text = "1",
       .group = group,
       .help = "years for which that certificate is valid",
       .validate = within<1, 100>},
      {"data-dir", Type::kString, "default.proxy", group,
       "where that certificate is kept, and services that were added or drained at run time"},
      {"listen-cipher-suites", Type::kList, "", group, "cipher suites for TLS 1.2, IANA names"},
      {.name = "tls-min-version",
       .type = Type::kEnum,
       .default_text = "TLS1.2",
       .group = group,
       .help = "lowest TLS version",
       .choices = {"TLS1.2", "TLS1.3"}},
      {.name = "tls-max-version",
       .type = Type::kEnum,
       .default_text = "",
       .group = group,
       .help = "highest TLS version; empty: the newest there is",
       .choices = {"", "TLS1.2", "TLS1.3"}},
  };
}

OptionList members() {
  const std::string group = "The members";
  return {
      {"endpoints", Type::kList, "127.0.0.1:2379", group,
       "members of the cluster: host:port, http://, https:// or unix:///path, several by comma"},
      {.name = "endpoints-auto-sync-interval",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "how often to ask the cluster for its members; 0: never",
       .validate = not_negative},
      {"discovery-srv", Type::kString, "", group, "DNS domain whose SRV records name the members"},
      {"discovery-srv-name", Type::kString, "", group, "suffix of the SRV service name"},
      {"insecure-discovery", Type::kBool, "false", group,
       "accept SRV records of members without TLS"},
      {.name = "balancer",
       .type = Type::kEnum,
       .default_text = "least_request",
       .group = group,
       .help = "which member gets the next request: each in turn, or a fast one that has little to do",
       .choices = {"round_robin", "least_request"}},
      {"experimental-serializable-ordering", Type::kBool, "false", group,
       "serializable reads of one client never go back in time, whichever members answer them"},
      {"preferred-endpoints", Type::kList, "", group,
       "those of the members, near by, that get the requests as long as half of them serve"},
      {"max-requests-per-member", Type::kUint32, "0", group,
       "requests that a member may have under way, watches not counted; 0: any number"},
      {.name = "slow-start-window",
       .type = Type::kDuration,
       .default_text = "10s",
       .group = group,
       .help = "how long a member that has come back gets less than its share; 0: not at all",
       .validate = not_negative},
      {.name = "connect-timeout",
       .type = Type::kDuration,
       .default_text = "5s",
       .group = group,
       .help = "for name, connection and TLS handshake",
       .validate = above_zero},
      {.name = "health-check-interval",
       .type = Type::kDuration,
       .default_text = "2s",
       .group = group,
       .help = "how often each member is asked whether it serves",
       .validate = above_zero},
      {.name = "dial-keepalive-time",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "how long a member may be silent before it is pinged; 0: never",
       .validate = not_negative},
      {.name = "dial-keepalive-timeout",
       .type = Type::kDuration,
       .default_text = "20s",
       .group = group,
       .help = "how long a pinged member may take to answer",
       .validate = above_zero},
      {"permit-without-stream", Type::kBool, "false", group,
       "ping members also while no request is under way"},
      {.name = "max-send-bytes",
       .type = Type::kBytes,
       .default_text = "1572864",
       .group = group,
       .help = "the largest message to a member",
       .validate = within<1, kMaxMessageBytes>},
      {.name = "max-recv-bytes",
       .type = Type::kBytes,
       .default_text = "2147483647",
       .group = group,
       .help = "the largest message from a member",
       .validate = within<1, kMaxMessageBytes>},
      {"cacert", Type::kString, "", group, "roots for the members' certificates"},
      {"cert", Type::kString, "", group, "our client certificate"},
      {"key", Type::kString, "", group, "its key"},
      {"insecure-skip-tls-verify", Type::kBool, "false", group,
       "accept any certificate of a member; for tests only"},
      {.name = "user",
       .type = Type::kString,
       .group = group,
       .help = "name[:password] of the proxy itself where the cluster has authentication: for its "
               "mirrors, which need to read all of their keys, its registration and the member list",
       .secret = true},
      {.name = "password",
       .type = Type::kString,
       .group = group,
       .help = "the password; --user is the name alone, then",
       .secret = true},
  };
}

OptionList mirrors() {
  const std::string group = "Mirrors";
  return {
      {"mirror", Type::kList, "", group,
       "prefixes of keys, as clients see them, to hold here and answer reads and watches of, "
       "several by comma; * is all"},
      {"mirror-by-use", Type::kBool, "true", group,
       "hold others, too, that are read or watched much, in up to a quarter of --mirror-max-bytes"},
      {.name = "mirror-idle-timeout",
       .type = Type::kDuration,
       .default_text = "5m",
       .group = group,
       .help = "how long such a mirror is kept when nobody reads or watches it",
       .validate = above_zero},
      {.name = "mirror-max-bytes",
       .type = Type::kBytes,
       .default_text = "1GiB",
       .group = group,
       .help = "memory for all mirrors; one that would be over it is dropped",
       .validate = within<1, UINT64_MAX>},
      {.name = "max-stale",
       .type = Type::kDuration,
       .default_text = "0",
       .group = group,
       .help = "how long serializable reads are answered while no member is; 0: without end",
       .validate = not_negative},
      {"mirror-dir", Type::kString, "", group,
       "keep copies of the --mirror prefixes here, to answer such reads after a restart, too"},
      {"experimental-leasing-prefix", Type::kString, "", group,
       "taken for compatibility: mirrors answer linearizable reads without leases on keys"},
  };
}

OptionList names() {
  const std::string group = "Names";
  return {
      {"dns-addr", Type::kString, "", group,
       "host:port to answer DNS at, UDP and TCP, from keys as SkyDNS and CoreDNS have them"},
      {"dns-zones", Type::kList, "", group, "domains to answer for, several by comma"},
      {"dns-prefix", Type::kString, "/skydns", group,
       "where their keys are; they are mirrored, too"},
      {"dns-public", Type::kBool, "", group,
       "answer DNS also where the cluster has users: to everybody, with what --user may read"},
  };
}

Status services_domain(const Value& value) {
  const std::string& domain = std::get<std::string>(value);
  if (domain.empty() || dns::Name::parse(domain)) return Status();
  return invalid_argument("is no domain name");
}

OptionList services() {
  const std::string group = "The services of this host";
  return {
      {"services-dir", Type::kString, "", group,
       "a directory whose .yaml files declare services of this host, as \"services:\" in "
       "--config-file does: they are registered while their checks pass"},
      {.name = "services-domain",
       .type = Type::kString,
       .group = group,
       .help = "the domain of their names; not given: the first of --dns-zones, or cluster.local",
       .validate = services_domain},
      {"services-address", Type::kString, "", group,
       "where others reach this host; not given: the address that the members see"},
      {.name = "services-ttl",
       .type = Type::kDuration,
       .default_text = "15s",
       .group = group,
       .help = "how long they stay registered when this host has died",
       .validate = whole_seconds<2, 3600>},
      {.name = "services-linger",
       .type = Type::kDuration,
       .default_text = "10s",
       .group = group,
       .help = "how long they stay registered after SIGTERM, for a restart that nobody notices",
       .validate = whole_seconds<0, 3600>},
  };
}

OptionList process(CommandLine command_line) {
  const std::string group = "The process";
  OptionList options = {
      {.name = "config-file",
       .type = Type::kString,
       .group = group,
       .help = "YAML or JSON with these flags as keys; flags and environment beat it",
       .key = std::string(config::kNoKey)},
      {.name = "threads",
       .type = Type::kUint32,
       .default_text = "0",
       .group = group,
       .help = "threads that serve; 0: one for each core",
       .validate = within<0, kMaxThreads>},
      {.name = "log-level",
       .type = Type::kEnum,
       .default_text = "info",
       .group = group,
       .help = "lines of this level and above",
       .choices = {"debug", "info", "warn", "error", "panic", "fatal"},
       .synonyms = {{"warning", "warn"}, {"dpanic", "panic"}, {"", "info"}}},
      {.name = "log-format",
       .type = Type::kEnum,
       .default_text = "json",
       .group = group,
       .help = "form of a line",
       .choices = {"json", "console"}},
      {"log-outputs", Type::kList, "stderr", group,
       "where lines go: stderr, stdout or files, several by comma"},
      {"debug", Type::kBool, "false", group, "the same as --log-level debug"},
      {"experimental-enable-grpc-logging", Type::kBool, "false", group, "log each request"},
      {"enable-pprof", Type::kBool, "false", group, "taken for compatibility; there is no pprof"},
  };
  OptionList tracing = otlp::option_table(group, "gatehouse-proxy");
  std::move(tracing.begin(), tracing.end(), std::back_inserter(options));
  options.push_back({.name = "check-config",
                     .type = Type::kBool,
                     .group = group,
                     .help = "say all that is wrong with the options, and end: with 1 if there is "
                             "anything",
                     .environment = std::string(config::kNoEnvironment),
                     .key = std::string(config::kNoKey)});
  if (command_line == CommandLine::kPlain) {
    options.push_back({.name = "version",
                       .type = Type::kBool,
                       .group = group,
                       .help = "print the version and end",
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
      .help =
          "ways to other clusters or namespaces, for clients that call a certain name or "
          "connect to a certain address",
      .options = {
          {.name = "name",
           .type = Type::kString,
           .help = "what log and metrics call the route",
           .validate = route_name},
          {.name = "hosts",
           .type = Type::kList,
           .help = "names of this proxy that lead there: of :authority or Host",
           .validate = host_names},
          {.name = "listen-addr",
           .type = Type::kList,
           .help = "addresses of its own, from which all requests go there"},
          {.name = "advertise-client-url",
           .type = Type::kString,
           .help = "the address that MemberList returns; not given: the first of its own, or its "
                   "first host"},
      }};
}

}  // namespace

config::Schema option_schema(CommandLine command_line) {
  config::Schema schema;
  schema.program = "gatehouse-proxy";
  schema.description =
      "A reverse proxy for clusters of etcd v3: gRPC, REST and metrics on one port.";
  if (command_line == CommandLine::kPlain) {
    schema.syntax = config::Syntax::kGoFlag;
    schema.env_prefix = "GATEHOUSE_PROXY_";
  } else {
    schema.program += " grpc-proxy start";
    schema.syntax = config::Syntax::kCobra;
  }
  schema.config_file_option = "config-file";
  schema.items = routes();
  schema.keys_of_others = {"services", "templates"};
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
