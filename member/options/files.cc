#include "member/options/files.h"

#include <arpa/inet.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>

#include "common/tls/faults.h"
#include "member/auth/web_tokens.h"
#include "member/backup/open_target.h"
#include "member/membership/initial_cluster.h"

namespace gatehouse::member {

namespace {

namespace fs = std::filesystem;

// "cert_file" is --cert-file, or --peer-cert-file.
std::string option_of(const std::string& prefix, const std::string& field) {
  if (field == "crl_file") return prefix.empty() ? "client-crl-file" : "peer-crl-file";
  std::string name = prefix + (field.empty() ? "cert-file" : field);
  std::replace(name.begin(), name.end(), '_', '-');
  return name;
}

void check_server(const Options::Tls& tls, const std::string& prefix, config::Mistakes* mistakes) {
  if (!tls.server || tls.auto_tls) return;
  for (const tls::Fault& fault : tls::find_faults(*tls.server)) {
    mistakes->add(option_of(prefix, fault.field), fault.status);
  }
}

// Its server has the same certificate, most of the time, and is looked at first.
void check_dialing(const Options& options, config::Mistakes* mistakes) {
  const auto tls = [](const Url& url) { return url.tls(); };
  const bool wanted = std::any_of(
      options.initial_members.begin(), options.initial_members.end(), [&](const auto& member) {
        return std::any_of(member.second.begin(), member.second.end(), tls);
      });
  if (!wanted) return;
  for (const tls::Fault& fault : tls::find_faults(options.peer_dialing)) {
    const bool same = options.peer_tls.server &&
                      options.peer_tls.server->cert_file == options.peer_dialing.cert_file;
    if (fault.field == "ca_file") {
      if (options.peer_tls.server) continue;
      mistakes->add("peer-trusted-ca-file", fault.status);
    } else if (!same) {
      mistakes->add(fault.field == "key_file" ? "peer-client-key-file" : "peer-client-cert-file",
                    fault.status);
    }
  }
}

Status check_token_keys(const Options::AuthToken& token) {
  if (token.kind != Options::AuthToken::Kind::kJwt) return {};
  const auto tokens = auth::WebTokens::open(
      {token.sign_method, token.public_key_file, token.private_key_file, token.ttl},
      [] { return int64_t{0}; });
  return tokens.status().with_context("--auth-token");
}

bool has_only_ipv4_hosts(const std::vector<Url>& urls) {
  return std::ranges::all_of(urls, [](const Url& url) {
    in_addr address{};
    return inet_pton(AF_INET, url.address().host.c_str(), &address) == 1;
  });
}

Status check_initial_cluster(const Options& options) {
  const auto cluster = membership::parse_initial_cluster(options.initial_cluster);
  if (!cluster.ok()) return {};  // reported when the option was translated
  GATEHOUSE_RETURN_IF_ERROR(membership::check_existing_cluster(*cluster, options.name));
  // Other hosts have several spellings, which only the resolver can compare.
  const std::vector<Url>& advertised = options.initial_advertise_peer_urls;
  if (!options.new_cluster || options.autopilot || options.advertises_default_route ||
      advertised.empty() || !has_only_ipv4_hosts(advertised) ||
      !options.initial_members.contains(options.name) ||
      !has_only_ipv4_hosts(options.initial_members.at(options.name)))
    return {};
  return membership::check_new_cluster(*cluster, options.name, url_texts(advertised));
}

}  // namespace

void check_files(const Options& options, config::Mistakes* mistakes) {
  mistakes->add("audit-log",
                config::check_log_output(options.audit.path).with_context("--audit-log"));
  for (const std::string& output : options.log.outputs) {
    mistakes->add("log-outputs", config::check_log_output(output).with_context("--log-outputs"));
  }
  mistakes->add("data-dir", config::check_directory(options.data_dir).with_context("--data-dir"));
  mistakes->add("wal-dir", config::check_directory(options.wal_dir).with_context("--wal-dir"));
  if (!options.backup.target.location.empty()) {
    mistakes->add("backup-to",
                  backup::check_target(options.backup.target).with_context("--backup-to"));
  }
  mistakes->add("auth-token", check_token_keys(options.auth_token));
  check_server(options.client_tls, "", mistakes);
  check_server(options.peer_tls, "peer-", mistakes);
  check_dialing(options, mistakes);
  if (!options.discovery.endpoints.empty() && options.discovery.tls) {
    for (const tls::Fault& fault : tls::find_faults(*options.discovery.tls)) {
      const bool root = fault.field == "ca_file", key = fault.field == "key_file";
      mistakes->add(root  ? "discovery-cacert"
                    : key ? "discovery-key"
                          : "discovery-cert",
                    fault.status);
    }
  }
  // A member that has data knows the others from there.
  const fs::path log = options.wal_dir.empty() ? fs::path(options.data_dir) / "member/wal"
                                               : fs::path(options.wal_dir);
  std::error_code error;
  const bool first_start = !fs::exists(log, error) || fs::is_empty(log, error);
  if (first_start && options.discovery_srv.empty() && options.discovery.endpoints.empty() &&
      !options.initial_members.empty()) {
    mistakes->add("initial-cluster", check_initial_cluster(options));
  }
}

}  // namespace gatehouse::member
