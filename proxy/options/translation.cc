#include "proxy/options/translation.h"

#include <unistd.h>

#include <algorithm>

#include "common/base/version.h"
#include "common/otlp/options.h"
#include "proxy/host/declarations/declaration.h"
#include "proxy/options/data_directory.h"
#include "proxy/options/table.h"
#include "proxy/options/translator.h"

namespace gatehouse::proxy {

Options translate(const config::Settings& settings, config::Mistakes* mistakes) {
  return Translator(settings, mistakes).run();
}

Result<net::Address> Translator::address_of(const std::string& option, const std::string& text) {
  Result<net::Address> address = net::parse_address(text);
  if (!address.ok()) return address.status().with_context(option);
  return address;
}

Options Translator::run() {
  client_tls();
  listening();
  destination();
  registration();
  names();
  services();
  for (size_t i = 0; i < settings_.items().size(); ++i) {
    route(settings_.items()[i], "routes[" + std::to_string(i) + "]");
  }
  refuse_open_certificate();
  request_size();
  process();
  return std::move(options_);
}

void Translator::both_or_neither(const char* one, const char* other) {
  const bool has_one = !settings_.string(one).empty();
  if (has_one == !settings_.string(other).empty()) return;
  if (!has_one) std::swap(one, other);
  wrong(one, called(one) + " needs " + called(other) +
                 ": a certificate and its key must be set together");
}

void Translator::client_tls() {
  both_or_neither("cert-file", "key-file");
  const bool has_files = !settings_.string("cert-file").empty();
  // As in etcd, files win over a certificate made up.
  options_.auto_tls = settings_.boolean("auto-tls") && !has_files;
  options_.self_signed_cert_validity_years = settings_.uint32("self-signed-cert-validity");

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
    wrong("client-crl-file",
          "--client-crl-file needs --trusted-ca-file: without it, clients are not asked for "
          "certificates");
  }
  if (has_files || options_.auto_tls) {
    options_.client_tls = std::move(tls);
  } else if (!tls.trusted_ca_file.empty()) {
    wrong("trusted-ca-file",
          "--trusted-ca-file needs --cert-file and --key-file, or --auto-tls: client "
          "certificates require TLS");
  }
}

void Translator::refuse_open_certificate() {
  if (!settings_.string("trusted-ca-file").empty() || settings_.is_set("client-cert-auth")) return;
  const auto check = [this](const Destination& destination,
                            const std::vector<net::Address>& listeners) {
    const auto open = std::ranges::find_if(listeners, [](const net::Address& address) {
      return address.kind == net::Address::Kind::kTcp && !net::is_loopback(address.host);
    });
    if (destination.member_tls.cert_file.empty() || open == listeners.end()) return;
    wrong("listen-addr", "anyone who can reach " + open->to_string() +
                             " would use the members with the proxy's --cert. Listen on loopback, "
                             "or set --trusted-ca-file. If the cluster's users protect it, set "
                             "--client-cert-auth=false");
  };
  check(options_, options_.listen_addresses);
  for (const Options::Route& each : options_.routes) {
    check(each, each.listen_addresses);
    if (!each.hosts.empty()) check(each, options_.listen_addresses);
  }
}

Result<net::Address> Translator::listener(const std::string& option,
                                          const std::string& text) const {
  Result<net::Address> address = address_of(option, text);
  if (!address.ok() || !address->tls() || options_.client_tls.has_value()) return address;
  return invalid_argument(option + " " + text + " needs --cert-file and --key-file, or --auto-tls");
}

void Translator::add_listeners(const std::string& option, const std::vector<std::string>& texts,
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

void Translator::listening() {
  const std::vector<std::string>& addresses = settings_.list("listen-addr");
  if (addresses.empty()) wrong("listen-addr", "--listen-addr must not be empty");
  add_listeners("--listen-addr", addresses, options_.listen_addresses, mistakes_);
  options_.listen_addr = config::value_text(config::Type::kList, config::Value(addresses));
  options_.listen_addr_given = settings_.is_set("listen-addr");
  options_.data_dir = settings_.string("data-dir");
  options_.data_dir_given = !options_.data_dir.empty();
  if (!options_.data_dir_given && !options_.listen_addresses.empty()) {
    options_.data_dir = default_data_directory(options_.listen_addresses);
  }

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
  options_.browsers = {.hosts = settings_.list("host-whitelist"),
                       .origins = settings_.list("cors")};
  options_.max_concurrent_streams = settings_.uint32("max-concurrent-streams");
  options_.response_memory_bytes = settings_.uint64("response-memory-bytes");
  doubt_memory_size("response-memory-bytes");
  options_.response_stall_timeout = duration("response-stall-timeout");
  options_.keepalive_min_time = duration("grpc-keepalive-min-time");
  options_.keepalive_interval = duration("grpc-keepalive-interval");
  options_.keepalive_timeout = duration("grpc-keepalive-timeout");
  options_.drain_timeout = duration("drain-timeout");
  options_.upgrade_timeout = duration("upgrade-timeout");
}

void Translator::registration() {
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

void Translator::names() {
  options_.dns_public = settings_.boolean("dns-public");
  options_.dns.prefix = settings_.string("dns-prefix");
  refuse_pattern("dns-prefix", options_.dns.prefix);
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

void Translator::services() {
  options_.dry_run_template = settings_.string("dry-run-template");
  options_.render_template = settings_.string("render-template");
  if (!options_.dry_run_template.empty() && !options_.render_template.empty()) {
    wrong("render-template", "set either --render-template or --dry-run-template, not both");
  }
  // The program would serve instead, and the script that has started it would wait for ever.
  for (const char* name : {"dry-run-template", "render-template"}) {
    if (settings_.is_set(name) && settings_.string(name).empty()) {
      wrong(name, called(name) + " needs the source or destination of a template, or \"all\"");
    }
  }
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
  options_.services_socket = settings_.string("services-socket");
  options_.services_group = settings_.string("services-group");
  options_.services_track_lost_hosts = settings_.is_set("services-track-lost-hosts")
                                           ? settings_.boolean("services-track-lost-hosts")
                                           : options_.services_group.empty();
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

void Translator::request_size() {
  options_.max_request_bytes = settings_.uint64("max-request-bytes");
  if (settings_.is_set("max-request-bytes")) return;
  constexpr uint64_t kDefaultOfEtcd = uint64_t{1536} * 1024;
  options_.max_request_bytes = kDefaultOfEtcd;
  const auto follow = [this](const Destination& destination) {
    options_.max_request_bytes = std::max(options_.max_request_bytes,
                                          std::min(destination.max_send_bytes, kMaxRequestBytes));
  };
  follow(options_);
  for (const Options::Route& route : options_.routes) follow(route);
}

void Translator::process() {
  options_.config_file = settings_.string("config-file");
  options_.threads = settings_.uint32("threads");
  if (settings_.boolean("enable-pprof")) {
    warn("--enable-pprof has no effect: use perf to profile this process");
  }
  Result<std::optional<otlp::Options>> tracing =
      otlp::options_from(settings_, std::string(kVersion));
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
  options_.log_is_for_a_person = !settings_.is_set("log-format") &&
                                 !settings_.is_set("log-outputs") && ::isatty(STDERR_FILENO) == 1;
  if (options_.log_is_for_a_person) options_.log.format = log::Format::kConsole;
  if (mistakes_.all().empty()) effective();
  options_.warnings.insert(options_.warnings.begin(), settings_.warnings().begin(),
                           settings_.warnings().end());
}

void Translator::effective() {
  const auto text_of = [](const std::vector<std::string>& endpoints) {
    return config::value_text(config::Type::kList, config::Value(endpoints));
  };
  options_.effective = settings_.effective();
  for (auto& [name, text] : options_.effective) {
    if (name == "endpoints") text = text_of(options_.endpoints);
    if (name == "advertise-client-url") text = options_.advertise_client_url;
    if (name == "max-request-bytes") {
      text = config::value_text(config::Type::kBytes, config::Value(options_.max_request_bytes));
    }
    if (name == "services-track-lost-hosts")
      text = options_.services_track_lost_hosts ? "true" : "false";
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

}  // namespace gatehouse::proxy
