#include "proxy/options/options.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <iterator>
#include <map>

#include "common/base/ascii.h"
#include "common/base/version.h"
#include "common/config/mistakes.h"
#include "common/env/resource_limits.h"
#include "common/otlp/options.h"
#include "proxy/agent/declarations/declaration.h"
#include "proxy/options/table.h"
#include "proxy/options/translation.h"

namespace gatehouse::proxy {

namespace {

using config::Settings;
using std::chrono::milliseconds;

// Options are called "--mirror", those of a route "routes[1].mirror".
Result<net::Address> address_of(const std::string& option, const std::string& text) {
  Result<net::Address> address = net::parse_address(text);
  if (!address.ok()) return address.status().with_context(option);
  return address;
}

// What may be named once only.
class Named {
 public:
  // `thing` is what `text` means: two texts may mean the same.
  Status add(const std::string& option, const std::string& text, const std::string& thing) {
    const auto [first, is_new] = by_.emplace(thing, option);
    if (is_new) return Status();
    if (first->second == option) return invalid_argument(option + " names " + text + " twice");
    return invalid_argument(option + " names " + text + ", as " + first->second + " does");
  }

  bool has(const std::string& thing) const { return by_.contains(thing); }

 private:
  std::map<std::string, std::string> by_;  // which option
};

// From settings to options, a group at a time. All that is wrong becomes a mistake.
class Translator {
 public:
  Translator(const Settings& settings, config::Mistakes* mistakes)
      : Translator(settings, "--", nullptr, mistakes) {}

  Options run() {
    client_tls();
    listening();
    destination();
    registration();
    names();
    services();
    for (size_t i = 0; i < settings_.items().size(); ++i) {
      route(settings_.items()[i], "routes[" + std::to_string(i) + "]");
    }
    request_size();
    process();
    return std::move(options_);
  }

 private:
  // Of a route's destination: `program` is what holds for all others.
  Translator(const Settings& settings, std::string prefix, const Options* program,
             config::Mistakes* mistakes)
      : settings_(settings), prefix_(std::move(prefix)), program_(program), mistakes_(*mistakes) {}

  std::string called(const std::string& name) const { return prefix_ + name; }

  milliseconds duration(const char* name) const {
    return std::chrono::ceil<milliseconds>(settings_.duration(name));
  }

  // "--a needs --b": which of two options is missing, if just one is given.
  void both_or_neither(const char* one, const char* other) {
    const bool has_one = !settings_.string(one).empty();
    if (has_one == !settings_.string(other).empty()) return;
    if (!has_one) std::swap(one, other);
    wrong(one, called(one) + " needs " + called(other) +
                   ": a certificate and its key must be set together");
  }

  void client_tls() {
    both_or_neither("cert-file", "key-file");
    const bool has_files = !settings_.string("cert-file").empty();
    // As in etcd, files win over a certificate made up.
    options_.auto_tls = settings_.boolean("auto-tls") && !has_files;
    options_.self_signed_cert_validity_years = settings_.uint32("self-signed-cert-validity");
    options_.data_dir = settings_.string("data-dir");

    tls::ServerOptions tls;
    tls.cert_file = settings_.string("cert-file");
    tls.key_file = settings_.string("key-file");
    tls.trusted_ca_file = settings_.string("trusted-ca-file");
    tls.crl_file = settings_.string("client-crl-file");
    tls.cipher_suites = settings_.list("listen-cipher-suites");
    tls.min_version = settings_.string("tls-min-version");
    tls.max_version = settings_.string("tls-max-version");
    if (!tls.trusted_ca_file.empty()) {
      tls.client_auth = tls::ClientAuth::kRequire;
      if (settings_.is_set("client-cert-auth") && !settings_.boolean("client-cert-auth")) {
        warn("--client-cert-auth=false has no effect with --trusted-ca-file");
      }
    } else if (settings_.boolean("client-cert-auth")) {
      // The system's roots would let in whoever has any certificate of a public authority.
      wrong("client-cert-auth", "--client-cert-auth needs --trusted-ca-file");
    } else if (!tls.crl_file.empty()) {
      warn(
          "--client-crl-file has no effect without --trusted-ca-file: clients are not asked for "
          "certificates");
      tls.crl_file.clear();
    }
    if (has_files || options_.auto_tls) {
      options_.client_tls = std::move(tls);
    } else if (!tls.trusted_ca_file.empty()) {
      wrong("trusted-ca-file",
            "--trusted-ca-file needs --cert-file and --key-file, or --auto-tls: client "
            "certificates require TLS");
    }
  }

  Result<net::Address> listener(const std::string& option, const std::string& text) const {
    Result<net::Address> address = address_of(option, text);
    if (!address.ok() || !address->tls() || options_.client_tls.has_value()) return address;
    return invalid_argument(option + " " + text +
                            " needs --cert-file and --key-file, or --auto-tls");
  }

  // The --listen-addr of the program or of a route.
  void add_listeners(const std::string& option, const std::vector<std::string>& texts,
                     std::vector<net::Address>& addresses, config::Mistakes& mistakes) {
    for (const std::string& text : texts) {
      Result<net::Address> address = listener(option, text);
      if (!address.ok()) {
        mistakes.add("listen-addr", address.status());
        continue;
      }
      // Port 0 is any free one, each time another.
      if (address->kind == net::Address::Kind::kUnix || address->port != 0) {
        mistakes.add("listen-addr", listeners_.add(option, text, address->to_string()));
      }
      addresses.push_back(*std::move(address));
    }
  }

  void listening() {
    const std::vector<std::string>& addresses = settings_.list("listen-addr");
    if (addresses.empty()) wrong("listen-addr", "--listen-addr must not be empty");
    add_listeners("--listen-addr", addresses, options_.listen_addresses, mistakes_);
    options_.listen_addr = config::value_text(config::Type::kList, config::Value(addresses));
    options_.listen_addr_given = settings_.is_set("listen-addr");

    if (const std::string& text = settings_.string("metrics-addr"); !text.empty()) {
      Result<net::Address> address = listener("--metrics-addr", text);
      if (address.ok()) {
        options_.metrics_address = *std::move(address);
      } else {
        wrong("metrics-addr", address.status());
      }
    }
    options_.metrics_idle_methods = settings_.boolean("metrics-idle-methods");
    options_.client_limits = {settings_.uint32("max-connections-per-client"),
                              settings_.uint32("max-requests-per-second-per-client")};
    options_.browsers = {settings_.list("host-whitelist"), settings_.list("cors")};
    options_.max_concurrent_streams = settings_.uint32("max-concurrent-streams");
    options_.response_memory_bytes = settings_.uint64("response-memory-bytes");
    options_.response_stall_timeout = duration("response-stall-timeout");
    options_.keepalive_min_time = duration("grpc-keepalive-min-time");
    options_.keepalive_interval = duration("grpc-keepalive-interval");
    options_.keepalive_timeout = duration("grpc-keepalive-timeout");
    options_.drain_timeout = duration("drain-timeout");
    options_.upgrade_timeout = duration("upgrade-timeout");
  }

  void registration() {
    options_.resolver_prefix = settings_.string("resolver-prefix");
    options_.resolver_ttl_s = settings_.int64("resolver-ttl");
    if (options_.resolver_prefix.empty() && options_.resolver_ttl_s > 0) {
      wrong("resolver-ttl", "invalid resolver-prefix \"\": --resolver-ttl needs one");
    }
    if (!options_.resolver_prefix.empty() && options_.resolver_ttl_s < 1) {
      wrong("resolver-prefix", "invalid resolver-ttl " + std::to_string(options_.resolver_ttl_s) +
                                   ": --resolver-prefix needs at least 1 second");
    }
    if (!options_.resolver_prefix.empty() && options_.advertise_client_url.empty()) {
      wrong("resolver-prefix",
            "invalid advertise-client-url \"\": --resolver-prefix needs an address to register");
    }
    if (!options_.resolver_prefix.empty() && options_.nowhere()) {
      wrong("resolver-prefix",
            "--resolver-prefix needs --endpoints: the proxy registers in that cluster");
    }
  }

  void route(const Settings& item, const std::string& place) {
    config::Mistakes mistakes = mistakes_.of_item(item, place);
    Options::Route route;
    route.name = item.string("name");
    if (route.name.empty()) {
      if (!mistakes.is_unread("name")) mistakes.add("hosts", place + " needs a name");
    } else {
      mistakes.add("name", route_names_.add(place + ".name", route.name, route.name));
    }
    for (const std::string& host : item.list("hosts")) {
      route.hosts.push_back(canonical_host(host));
      mistakes.add("hosts", hosts_.add(place + ".hosts", host, route.hosts.back()));
    }
    add_listeners(place + ".listen-addr", item.list("listen-addr"), route.listen_addresses,
                  mistakes);
    if (item.list("hosts").empty() && item.list("listen-addr").empty() &&
        !mistakes.is_unread("hosts")) {
      mistakes.add("name", place + " needs hosts or listen-addr: the route is unreachable");
    }
    Translator translator(item, place + ".", &options_, &mistakes);
    translator.destination();
    std::ranges::move(translator.options_.warnings, std::back_inserter(options_.warnings));
    static_cast<Destination&>(route) = std::move(translator.options_);
    mistakes_.append(mistakes);
    if (!mistakes.all().empty()) return;
    if (!item.is_set("advertise-client-url"))
      route.advertise_client_url = with_scheme(way_back(route));
    options_.routes.push_back(std::move(route));
  }

  // Clients who ask for the members, and then go there, are to come back to the route.
  std::string way_back(const Options::Route& route) const {
    if (!route.listen_addresses.empty()) return reachable(route.listen_addresses.front());
    if (options_.listen_addresses.empty()) return "";  // which is a mistake
    net::Address address = options_.listen_addresses.front();
    address.host = route.hosts.front();
    return address.to_string();
  }

  static bool is_any_host(const net::Address& address) {
    return address.kind == net::Address::Kind::kTcp &&
           (address.host.empty() || address.host == "0.0.0.0" || address.host == "::");
  }

  // Where local clients reach what listens there; "" for a port that nobody knows yet.
  static std::string reachable(net::Address address) {
    if (address.kind == net::Address::Kind::kTcp && address.port == 0) return "";
    if (address.host.empty() || address.host == "0.0.0.0") address.host = "127.0.0.1";
    if (address.host == "::") address.host = "::1";
    return address.to_string();
  }

  // Some clients, such as Patroni, take an address without a scheme for clear text.
  std::string with_scheme(const std::string& address) const {
    if (!options_.client_tls || address.empty()) return address;
    return address.starts_with("unix:") ? "unixs" + address.substr(4) : "https://" + address;
  }

  // What a route may have otherwise than the program.
  void destination() {
    options_.advertise_client_url = settings_.string("advertise-client-url");
    options_.resolver_address = options_.advertise_client_url;
    if (program_ == nullptr && !settings_.is_set("advertise-client-url") &&
        !options_.listen_addresses.empty()) {
      const net::Address& first = options_.listen_addresses.front();
      options_.resolver_address = reachable(first);
      options_.advertise_client_url = with_scheme(options_.resolver_address);
      if (is_any_host(first) && !options_.advertise_client_url.empty()) {
        warn("the member list directs clients to " + options_.advertise_client_url +
             ", which other hosts cannot reach; set --advertise-client-url");
      }
    }
    if (!options_.advertise_client_url.empty()) {
      wrong("advertise-client-url",
            address_of(called("advertise-client-url"), options_.advertise_client_url).status());
    }
    options_.key_namespace = settings_.string("namespace");
    member_tls();
    members();
    account();
    user_token_key();
    mirrors();
  }

  void member_tls() {
    both_or_neither("cert", "key");
    tls::ClientOptions& tls = options_.member_tls;
    tls.ca_file = settings_.string("cacert");
    tls.cert_file = settings_.string("cert");
    tls.key_file = settings_.string("key");
    tls.refuse_common_name = true;
    tls.insecure_skip_verify = settings_.boolean("insecure-skip-tls-verify");
    options_.tls_unless_stated =
        !tls.ca_file.empty() || !tls.cert_file.empty() || tls.insecure_skip_verify;
  }

  void members() {
    options_.endpoints_given = settings_.is_set("endpoints");
    options_.endpoints = settings_.list("endpoints");
    options_.discovery_srv = settings_.string("discovery-srv");
    const bool has_routes = !settings_.items().empty();
    if (program_ != nullptr && !options_.endpoints_given) {
      options_.endpoints = program_->endpoints;
    } else if (program_ != nullptr && !settings_.is_set("discovery-srv")) {
      options_.discovery_srv.clear();  // the program's domain names others
    } else if (has_routes && !options_.endpoints_given) {
      options_.endpoints.clear();  // nobody expects the rest to go to the default's member
    }
    if (options_.nowhere() && !has_routes) {
      wrong("endpoints", called("endpoints") + " must not be empty");
    }
    Named seen;
    for (const std::string& text : options_.endpoints) {
      const Result<net::Address> address = address_of(called("endpoints"), text);
      if (program_ != nullptr && !options_.endpoints_given) {
        // The program's, of which its own part tells.
        if (address.ok()) static_cast<void>(seen.add("", text, address->to_string()));
      } else if (!address.ok()) {
        wrong("endpoints", address.status());
      } else if (address->kind == net::Address::Kind::kTcp &&
                 (address->host.empty() || address->port == 0)) {
        wrong("endpoints", called("endpoints") + ": \"" + text + "\" needs a host and a port");
      } else {
        wrong("endpoints", seen.add(called("endpoints"), text, address->to_string()));
      }
    }
    options_.endpoints_auto_sync_interval = duration("endpoints-auto-sync-interval");
    options_.discovery_srv_name = settings_.string("discovery-srv-name");
    options_.insecure_discovery = settings_.boolean("insecure-discovery");
    options_.dial_keepalive_time = duration("dial-keepalive-time");
    options_.dial_keepalive_timeout = duration("dial-keepalive-timeout");
    options_.permit_without_stream = settings_.boolean("permit-without-stream");
    options_.max_send_bytes = settings_.uint64("max-send-bytes");
    options_.max_recv_bytes = settings_.uint64("max-recv-bytes");
    options_.balancer = settings_.string("balancer") == "round_robin"
                            ? upstream::Balancer::kRoundRobin
                            : upstream::Balancer::kLeastRequest;
    options_.serializable_ordering = settings_.boolean("experimental-serializable-ordering");
    if (!has_other_members() || settings_.is_set("preferred-endpoints")) {
      options_.preferred_endpoints = settings_.list("preferred-endpoints");
    }
    for (const std::string& text : options_.preferred_endpoints) {
      const Result<net::Address> address = address_of(called("preferred-endpoints"), text);
      if (!address.ok()) {
        wrong("preferred-endpoints", address.status());
        continue;
      }
      // Those that the cluster or DNS will name are not known yet.
      const bool all_known = options_.discovery_srv.empty() &&
                             options_.endpoints_auto_sync_interval == milliseconds(0);
      if (all_known && !seen.has(address->to_string())) {
        wrong("preferred-endpoints", called("preferred-endpoints") + " names " + text +
                                         ", which is not among " + called("endpoints"));
      }
    }
    options_.max_requests_per_member = settings_.uint32("max-requests-per-member");
    options_.slow_start_window = duration("slow-start-window");
    options_.health_check_interval = duration("health-check-interval");
    options_.connect_timeout = duration("connect-timeout");
    options_.outage_wait = duration("outage-wait");
  }

  // A route to members that the program does not name: what is said of those is not said of these.
  bool has_other_members() const {
    return program_ != nullptr && (options_.endpoints_given || settings_.is_set("discovery-srv") ||
                                   settings_.is_set("discovery-srv-name"));
  }

  // As etcdctl's flags. What is wrong with them is told without them.
  void account() {
    const bool own = settings_.is_set("user") || settings_.is_set("password");
    if (has_other_members() && !own) return;
    options_.user = settings_.string("user");
    options_.password = settings_.string("password");
    if (options_.user.empty() && options_.password.empty()) return;
    const size_t colon = options_.user.find(':');
    if (options_.password.empty() && colon != std::string::npos) {
      options_.password = options_.user.substr(colon + 1);
      options_.user.resize(colon);
    }
    if (options_.user.empty()) {
      wrong("user", called("user") + " needs a user name");
    } else if (options_.password.empty()) {
      wrong("user", called("user") + " needs a password: name:password, or " + called("password"));
    }
  }

  // A cluster that received tokens signed for another one could replay them there.
  void user_token_key() {
    const std::string& key = settings_.string("user-token-key");
    if (key.empty()) return;
    const bool inherited = program_ != nullptr && !settings_.is_set("user-token-key");
    if (inherited && has_other_members()) {
      return warn("a route with its own endpoints does not inherit --user-token-key: set " +
                  called("user-token-key") + " if client certificates identify users there");
    }
    options_.user_token_key = key;
    options_.user_token_method = settings_.string("user-token-method");
    const bool verifies_clients =
        program_ == nullptr
            ? !settings_.string("trusted-ca-file").empty()
            : program_->client_tls && !program_->client_tls->trusted_ca_file.empty();
    if (!inherited && !verifies_clients) {
      wrong("user-token-key", called("user-token-key") + " needs --trusted-ca-file");
    }
  }

  void mirrors() {
    Named seen;
    bool all = false;
    for (const std::string& text : settings_.list("mirror")) {
      const std::string prefix = text == "*" ? "" : text;
      wrong("mirror", seen.add(called("mirror"), text, prefix));
      options_.mirror_prefixes.push_back(prefix);
      all = all || prefix.empty();
    }
    if (all && options_.mirror_prefixes.size() > 1) {
      wrong("mirror",
            called("mirror") + ": * mirrors all keys and cannot be combined with prefixes");
    }
    options_.mirror_by_use = settings_.boolean("mirror-by-use");
    options_.mirror_borrow_for_watches = settings_.boolean("mirror-borrow-for-watches");
    options_.mirror_idle_timeout = duration("mirror-idle-timeout");
    options_.mirror_max_bytes = settings_.uint64("mirror-max-bytes");
    if (options_.mirror_max_bytes == 0) {
      options_.mirror_max_bytes = std::min(uint64_t{1} << 30, env::available_memory_bytes() / 2);
    }
    options_.mirror_dir = settings_.string("mirror-dir");
    const bool serves_dns = program_ == nullptr && !settings_.string("dns-addr").empty();
    const bool saves = serves_dns || !options_.mirror_prefixes.empty();
    if (!saves) options_.mirror_dir.clear();
    if (settings_.is_set("mirror-dir") && !saves) {
      wrong("mirror-dir", called("mirror-dir") + " needs " + called("mirror") +
                              ": automatic mirrors are not saved");
    }
    options_.max_stale = duration("max-stale");
    options_.max_stale_permissions = duration("max-stale-permissions");
    if (settings_.is_set("experimental-leasing-prefix") &&
        !settings_.string("experimental-leasing-prefix").empty()) {
      warn(called("experimental-leasing-prefix") +
           ": no keys are leased; linearizable reads are answered " +
           std::string(options_.mirror_prefixes.empty()
                           ? "by members, or from memory for keys that --mirror names"
                           : "from memory for mirrored keys, by members for others") +
           ". Etcd's proxies that lease keys there do not notice what is written through this one: "
           "replace all of them together");
    }
  }

  void names() {
    options_.dns.is_public = settings_.boolean("dns-public");
    options_.dns.prefix = settings_.string("dns-prefix");
    if (options_.dns.prefix.ends_with('/')) options_.dns.prefix.pop_back();
    for (const std::string& text : settings_.list("dns-zones")) {
      std::optional<dns::Name> zone = dns::Name::parse(text);
      if (zone) {
        options_.dns.names.push_back(*std::move(zone));
      } else {
        wrong("dns-zones", "--dns-zones: \"" + text + "\" is not a valid domain name");
      }
    }
    const std::string& text = settings_.string("dns-addr");
    if (text.empty()) return;
    Result<net::Address> address = address_of("--dns-addr", text);
    if (!address.ok()) return wrong("dns-addr", address.status());
    if (address->kind != net::Address::Kind::kTcp ||
        address->security != net::Address::Security::kUnstated) {
      wrong("dns-addr", "--dns-addr " + text + ": DNS takes host:port only");
    }
    if (settings_.list("dns-zones").empty()) {
      wrong("dns-addr", "--dns-addr needs --dns-zones: the domains to answer for");
    }
    if (options_.nowhere()) {
      wrong("dns-addr", "--dns-addr needs --endpoints: DNS records are read from that cluster");
    }
    options_.dns_address = *std::move(address);
  }

  // After names().
  void services() {
    options_.dry_run_template = settings_.string("dry-run-template");
    options_.services_dir = settings_.string("services-dir");
    options_.services_domain = settings_.string("services-domain");
    if (options_.services_domain.empty()) {
      const std::vector<std::string>& zones = settings_.list("dns-zones");
      const auto forward = std::ranges::find_if(zones, [](const std::string& text) {
        const dns::Name zone = dns::Name::parse(text).value_or(dns::Name());
        return !zone.within(*dns::Name::parse("in-addr.arpa")) &&
               !zone.within(*dns::Name::parse("ip6.arpa"));
      });
      options_.services_domain = forward == zones.end() ? "cluster.local" : *forward;
    }
    options_.services_domain = dns::fold(options_.services_domain);
    options_.services_ttl =
        std::chrono::duration_cast<std::chrono::seconds>(settings_.duration("services-ttl"));
    options_.services_linger =
        std::chrono::duration_cast<std::chrono::seconds>(settings_.duration("services-linger"));
    options_.services_retention =
        std::chrono::duration_cast<std::chrono::seconds>(settings_.duration("services-retention"));
    options_.services_track_lost_hosts = settings_.boolean("services-track-lost-hosts");
    options_.services_socket = settings_.string("services-socket");
    options_.services_group = settings_.string("services-group");
    if (!options_.services_group.empty()) {
      wrong("services-group",
            agent::check_label(options_.services_group).with_context("--services-group"));
    }
    options_.services_address = settings_.string("services-address");
    if (!options_.services_address.empty()) {
      wrong("services-address",
            agent::check_host(options_.services_address).with_context("--services-address"));
    }
  }

  // What may go to the members may come in.
  void request_size() {
    options_.max_request_bytes = settings_.uint64("max-request-bytes");
    if (settings_.is_set("max-request-bytes")) return;
    const auto follow = [this](const Destination& destination) {
      options_.max_request_bytes = std::max(options_.max_request_bytes,
                                            std::min(destination.max_send_bytes, kMaxRequestBytes));
    };
    follow(options_);
    for (const Options::Route& route : options_.routes) follow(route);
  }

  void process() {
    options_.config_file = settings_.string("config-file");
    options_.threads = settings_.uint32("threads");
    if (settings_.boolean("enable-pprof")) {
      warn("--enable-pprof has no effect: use perf to profile this process");
    }
    Result<std::optional<otlp::Options>> tracing = otlp::options_from(settings_, std::string(kVersion));
    if (tracing.ok()) {
      options_.tracing = *std::move(tracing);
    } else {
      wrong("enable-distributed-tracing", tracing.status());
    }
    options_.log_calls = settings_.boolean("experimental-enable-grpc-logging");
    options_.enable_v2 = settings_.boolean("enable-v2");
    options_.v2_key_prefix = settings_.string("v2-key-prefix");
    const Result<log::Level> level =
        log::parse_level(settings_.boolean("debug") ? "debug" : settings_.string("log-level"));
    const Result<log::Format> format = log::parse_format(settings_.string("log-format"));
    wrong("log-level", level.status());
    wrong("log-format", format.status());
    if (level.ok()) options_.log.level = *level;
    if (format.ok()) options_.log.format = *format;
    options_.audit = {settings_.string("audit-log"), settings_.boolean("audit-log-reads")};
    if (options_.audit.reads && options_.audit.path.empty()) {
      wrong("audit-log-reads", "--audit-log-reads requires --audit-log");
    }
    options_.log.outputs = settings_.list("log-outputs");
    if (options_.log.outputs.empty()) wrong("log-outputs", "--log-outputs must not be empty");
    if (mistakes_.all().empty()) effective();
    options_.warnings.insert(options_.warnings.begin(), settings_.warnings().begin(),
                             settings_.warnings().end());
  }

  // Of a route what it says itself, and in any case its members.
  void effective() {
    const auto text_of = [](const std::vector<std::string>& endpoints) {
      return config::value_text(config::Type::kList, config::Value(endpoints));
    };
    options_.effective = settings_.effective();
    for (auto& [name, text] : options_.effective) {
      if (name == "endpoints") text = text_of(options_.endpoints);
      if (name == "advertise-client-url") text = options_.advertise_client_url;
    }
    for (size_t i = 0; i < options_.routes.size(); ++i) {
      const Options::Route& route = options_.routes[i];
      const std::string prefix = "routes." + route.name + ".";
      for (const auto& [name, text] : settings_.items()[i].effective(/*only_set=*/true)) {
        if (name == "name" || name == "endpoints") continue;
        options_.effective.emplace_back(prefix + name, text);
      }
      options_.effective.emplace_back(prefix + "endpoints", text_of(route.endpoints));
    }
  }

  void warn(std::string text) { options_.warnings.push_back(std::move(text)); }
  void wrong(std::string_view option, std::string text) { mistakes_.add(option, std::move(text)); }
  void wrong(std::string_view option, const Status& status) { mistakes_.add(option, status); }

  const Settings& settings_;
  const std::string prefix_;
  const Options* const program_;  // null unless this is about a route
  config::Mistakes& mistakes_;    // in these settings
  Options options_;
  Named listeners_, hosts_, route_names_;
};

}  // namespace

Options translate(const Settings& settings, config::Mistakes* mistakes) {
  return Translator(settings, mistakes).run();
}

agent::Sources service_sources(const Options& options) {
  char host_name[HOST_NAME_MAX + 1] = {};
  gethostname(host_name, HOST_NAME_MAX);
  return {options.config_file, options.services_dir, host_name};
}

std::string canonical_host(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  return ascii::lower(host);
}

}  // namespace gatehouse::proxy
