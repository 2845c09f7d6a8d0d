#include "ctl/doctor/exposure.h"

#include <algorithm>
#include <set>

#include "common/net/address.h"

namespace gatehouse::ctl {
namespace {

bool is_networked(const std::string& url) {
  const Result<net::Address> address = net::parse_address(url);
  if (!address.ok() || address->kind != net::Address::Kind::kTcp) return false;
  return !net::is_loopback(address->host) && !address->host.ends_with(".localhost");
}

// False if that is unknown, as with etcd.
bool lacks_peer_ca(const MetricsPage& metrics) {
  std::set<std::string> kinds;
  for (const auto& file : metrics.samples("gatehouse_tls_expiry_timestamp_seconds")) {
    if (file.label("use") == "peer") kinds.insert(file.label("kind"));
  }
  return kinds.contains("certificate") && !kinds.contains("ca");
}

}  // namespace

std::vector<Finding> diagnose_exposure(const Survey& survey) {
  bool networked = false;
  std::string clear_clients, clear_peers, open_peers, shared_ca;
  for (const SurveyedMember& member : survey.members) {
    const auto any = [](const std::vector<std::string>& urls, std::string_view scheme) {
      return std::any_of(urls.begin(), urls.end(), [&](const std::string& url) {
        return url.starts_with(scheme) && is_networked(url);
      });
    };
    const auto add_to = [&](std::string& names) {
      names.append(names.empty() ? "" : ", ").append(member.name);
    };
    networked = networked || any(member.client_urls, "") || any(member.peer_urls, "");
    if (any(member.client_urls, "http://")) add_to(clear_clients);
    if (any(member.peer_urls, "http://")) add_to(clear_peers);
    if (any(member.peer_urls, "https://") && lacks_peer_ca(member.metrics)) add_to(open_peers);
    for (const auto& shared : member.metrics.samples("gatehouse_tls_shared_ca")) {
      if (shared.value != 0) add_to(shared_ca);
    }
  }
  std::vector<Finding> findings;
  const auto warn = [&](const std::string& names, const char* text, const char* remedy) {
    if (!names.empty()) findings.push_back({Verdict::kNote, "tls", names + text, remedy});
  };
  warn(shared_ca,
       ": clients and peers share a CA, so a client can act as a peer and change all data",
       "set --peer-trusted-ca-file to a CA that signs only peer certificates, or set "
       "--peer-cert-allowed-cn");
  if (!networked) return findings;

  warn(clear_clients, ": client traffic crosses the network unencrypted",
       "use https client URLs with --cert-file and --key-file; see gatehousectl cert");
  warn(clear_peers, ": the peer port has no TLS, so anyone who reaches it can change all data",
       "use https peer URLs with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file");
  warn(open_peers, ": the peer port is not restricted to certificates of the cluster's CA",
       "set --peer-trusted-ca-file to a CA that signs only peer certificates");
  if (findings.empty()) findings.push_back({Verdict::kOk, "tls", "on every network URL seen"});

  if (!survey.auth_enabled.has_value()) return findings;
  if (*survey.auth_enabled) {
    findings.push_back({Verdict::kOk, "authentication", "enabled"});
  } else {
    findings.push_back({Verdict::kNote, "authentication",
                        "disabled, so every client that can connect has full access",
                        "add users and run auth enable; with bundles, run gatehouse-setup --init"});
  }
  return findings;
}

}  // namespace gatehouse::ctl
