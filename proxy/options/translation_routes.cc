// The part of Translator for routes, and for the settings that a route can override.
#include <algorithm>
#include <functional>
#include <iterator>

#include "common/base/ascii.h"
#include "common/env/resource_limits.h"
#include "common/net/local_addresses.h"
#include "proxy/options/translator.h"

namespace gatehouse::proxy {

void Translator::route(const Settings& item, const std::string& place) {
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
  add_listeners(place + ".listen-addr", item.list("listen-addr"), route.listen_addresses, mistakes);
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

std::string Translator::way_back(const Options::Route& route) const {
  if (!route.listen_addresses.empty()) return reachable(route.listen_addresses.front());
  if (options_.listen_addresses.empty()) return "";  // which is a mistake
  net::Address address = options_.listen_addresses.front();
  address.host = route.hosts.front();
  return address.to_string();
}

std::string Translator::reachable(net::Address address) {
  if (address.kind == net::Address::Kind::kTcp && address.port == 0) return "";
  if (address.host.empty() || address.host == "0.0.0.0") address.host = "127.0.0.1";
  if (address.host == "::") address.host = "::1";
  return address.to_string();
}

std::string Translator::with_scheme(const std::string& address) const {
  if (!options_.client_tls || address.empty()) return address;
  return address.starts_with("unix:") ? "unixs" + address.substr(4) : "https://" + address;
}

void Translator::destination() {
  options_.advertise_client_url = settings_.string("advertise-client-url");
  options_.resolver_address = options_.advertise_client_url;
  if (program_ == nullptr && !settings_.is_set("advertise-client-url") &&
      !options_.listen_addresses.empty()) {
    const net::Address& first = options_.listen_addresses.front();
    options_.resolver_address = reachable(first);
    options_.advertise_client_url = with_scheme(options_.resolver_address);
    if (net::is_wildcard(first) && !options_.advertise_client_url.empty()) {
      warn("the member list directs clients to " + options_.advertise_client_url +
           ", which other hosts cannot reach; set --advertise-client-url");
    }
  }
  if (const std::string& url = options_.advertise_client_url; !url.empty()) {
    const Result<net::Address> address = address_of(called("advertise-client-url"), url);
    wrong("advertise-client-url", address.status());
    if (options_.client_tls && address.ok() && address->kind == net::Address::Kind::kTcp &&
        address->security == net::Address::Security::kUnstated &&
        settings_.string("resolver-prefix").empty()) {
      warn(
          "--advertise-client-url has no scheme, so some clients will not use TLS; set it to "
          "https://" +
          url);
    }
  }
  options_.key_namespace = settings_.string("namespace");
  refuse_pattern("namespace", options_.key_namespace);
  member_tls();
  members();
  account();
  user_token_key();
  mirrors();
}

void Translator::member_tls() {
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

void Translator::members() {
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
    } else if (std::ranges::any_of(options_.listen_addresses,
                                   std::bind_front(net::leads_to, *address))) {
      wrong("endpoints", called("endpoints") + ": " + text + " is this proxy itself (" +
                             called("listen-addr") + "); list the members' addresses");
    } else {
      wrong("endpoints", seen.add(called("endpoints"), text, address->to_string()));
    }
  }
  refuse_clear_endpoints();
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
    const bool all_known =
        options_.discovery_srv.empty() && options_.endpoints_auto_sync_interval == milliseconds(0);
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

void Translator::refuse_clear_endpoints() {
  const auto is_clear = [](const std::string& text) { return text.starts_with("http://"); };
  const auto clear = std::ranges::find_if(options_.endpoints, is_clear);
  if (clear == options_.endpoints.end()) return;
  // A route may reach its own members in clear text although it inherits the files.
  for (const char* name : {"cacert", "cert"}) {
    if (!settings_.is_set(name) || settings_.string(name).empty()) continue;
    return wrong("endpoints", called("endpoints") + ": " + *clear +
                                  " would be reached without TLS, despite " + called(name) +
                                  "; use https://, or remove " + called(name));
  }
}

bool Translator::has_other_members() const {
  return program_ != nullptr && (options_.endpoints_given || settings_.is_set("discovery-srv") ||
                                 settings_.is_set("discovery-srv-name"));
}

void Translator::account() {
  const bool own = settings_.is_set("user") || settings_.is_set("password");
  if (has_other_members() && !own) return;
  options_.user = settings_.string("user");
  options_.password = settings_.string("password");
  if (options_.user.empty() && options_.password.empty()) return;
  if (const size_t colon = options_.user.find(':'); colon != std::string::npos) {
    // Taken as a name, the text after the colon would appear in the proxy's and the members' logs.
    if (!options_.password.empty()) {
      wrong("user", called("user") + " has the form name:password, and " + called("password") +
                        " is set too; remove one of the passwords");
      return;
    }
    options_.password = options_.user.substr(colon + 1);
    options_.user.resize(colon);
  }
  if (options_.user.empty()) {
    wrong("user", called("user") + " needs a user name");
  } else if (options_.password.empty()) {
    wrong("user", called("user") + " needs a password: name:password, or " + called("password"));
  }
}

void Translator::user_token_key() {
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
      program_ == nullptr ? !settings_.string("trusted-ca-file").empty()
                          : program_->client_tls && !program_->client_tls->trusted_ca_file.empty();
  if (!inherited && !verifies_clients) {
    wrong("user-token-key", called("user-token-key") + " needs --trusted-ca-file");
  }
}

void Translator::refuse_pattern(const char* name, const std::string& prefix) {
  if (!settings_.is_set(name) || !prefix.ends_with('*')) return;
  wrong(name, called(name) + " takes a prefix, not a pattern: \"" + prefix +
                  "\" matches only keys that contain the *; remove it");
}

void Translator::doubt_memory_size(const char* name) {
  constexpr uint64_t kMinPlausibleBytes = 16384;
  const uint64_t bytes = settings_.uint64(name);
  if (!settings_.is_set(name) || bytes == 0 || bytes >= kMinPlausibleBytes) return;
  warn(called(name) + " is only " + std::to_string(bytes) + " bytes; add a unit, such as MiB");
}

void Translator::mirrors() {
  Named seen;
  bool all = false;
  for (const std::string& text : settings_.list("mirror")) {
    const std::string prefix = text == "*" ? "" : text;
    wrong("mirror", seen.add(called("mirror"), text, prefix));
    options_.mirror_prefixes.push_back(prefix);
    all = all || prefix.empty();
    refuse_pattern("mirror", prefix);
    const std::string& outer = options_.key_namespace;
    // Keys below the namespace "/" may well begin with another slash.
    if (outer.size() > 1 && prefix.starts_with(outer)) {
      const std::string mirrored = outer + prefix;
      warn(called("mirror") + " is relative to " + called("namespace") + ", so it mirrors \"" +
           mirrored + "\"");
    }
  }
  if (all && options_.mirror_prefixes.size() > 1) {
    wrong("mirror", called("mirror") + ": * mirrors all keys and cannot be combined with prefixes");
  }
  options_.mirror_by_use = settings_.boolean("mirror-by-use");
  options_.mirror_borrow_for_watches = settings_.boolean("mirror-borrow-for-watches");
  options_.mirror_idle_timeout = duration("mirror-idle-timeout");
  options_.mirror_max_bytes = settings_.uint64("mirror-max-bytes");
  doubt_memory_size("mirror-max-bytes");
  if (options_.mirror_max_bytes == 0) {
    // The two accounts of client memory take a third each.
    options_.mirror_max_bytes = std::min(uint64_t{1} << 30, env::available_memory_bytes() / 4);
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

}  // namespace gatehouse::proxy
