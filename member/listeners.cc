#include "member/listeners.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <utility>

#include "common/tls/credentials.h"
#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "common/tls/files.h"
#include "common/tls/trust.h"
#include "member/settings.h"

namespace gatehouse::member {
namespace {

// The certificates that are now in a listener's CA file, in DER.
std::vector<std::string> authorities_of(const tls::ReloadingContext* context) {
  if (context == nullptr) return {};
  for (const auto& file : context->file_statuses()) {
    std::error_code ignored;
    if (file.kind != "ca" || !std::filesystem::is_regular_file(file.path, ignored)) continue;
    const Result<std::string> text = tls::read_file("trusted_ca_file", file.path);
    if (text.ok()) return tls::der_blocks(*text, "CERTIFICATE");
  }
  return {};
}

void add_trust_metrics(metrics::Registry& registry, const std::string& use,
                       const tls::ReloadingContext* context) {
  if (context == nullptr) return;
  const auto add = [&](const std::string& kind, auto summarize) {
    const metrics::Labels labels = {{"use", use}, {"kind", kind}};
    registry.computed_gauge(
        "gatehouse_tls_trust_entries", "CAs or revoked certificates that a port has loaded.",
        [=] { return static_cast<double>(summarize(*context->current()).entries); }, labels);
    registry.computed_gauge(
        "gatehouse_tls_trust_checksum",
        "Checksum of a port's CAs or revoked certificates, for comparing members.",
        [=] { return static_cast<double>(summarize(*context->current()).checksum); }, labels);
  };
  add("ca", tls::summarize_authorities);
  add("crl", tls::summarize_revocations);
}

}  // namespace

Status TlsContexts::load(const Options& options, const log::Logger& logger) {
  const auto keep = [&](auto loaded, std::unique_ptr<tls::ReloadingContext>& context) -> Status {
    if (!loaded.ok()) return loaded.status();
    context = std::move(*loaded);
    if (context && context->current() != nullptr) {
      for (const std::string& warning : tls::warnings(*context->current()))
        LOG_WARN(logger, warning);
    }
    return Status();
  };
  std::vector<Url> client_urls = options.listen_client_urls;
  for (const auto* more : {&options.listen_client_http_urls, &options.listen_metrics_urls}) {
    client_urls.insert(client_urls.end(), more->begin(), more->end());
  }
  GATEHOUSE_RETURN_IF_ERROR(
      keep(listener_tls(options, options.client_tls, client_urls, "client"), client));
  GATEHOUSE_RETURN_IF_ERROR(
      keep(listener_tls(options, options.peer_tls, options.listen_peer_urls, "peer"), peer));
  if (const auto& server = options.peer_tls.server) {
    checks_peer_names = !server->allowed_cn.empty() || !server->allowed_hostname.empty();
  }
  GATEHOUSE_RETURN_IF_ERROR(keep(dialing_tls(options, logger), dialing));
  if (peer && dialing) peer->reload_with(*dialing);
  return Status();
}

void TlsContexts::add_metrics(metrics::Registry& registry) const {
  tls::add_file_metrics(registry, "client", client.get());
  tls::add_file_metrics(registry, "peer", peer.get());
  tls::add_file_metrics(registry, "peer-dial", dialing.get());
  add_trust_metrics(registry, "client", client.get());
  add_trust_metrics(registry, "peer", peer.get());
  registry.computed_gauge(
      "gatehouse_tls_shared_ca",
      "1 if the peer port trusts a CA of the client port and does not check certificate names.",
      [this] {
        if (checks_peer_names) return 0.0;
        const std::vector<std::string> of_peers = authorities_of(peer.get());
        return std::ranges::find_first_of(of_peers, authorities_of(client.get())) != of_peers.end()
                   ? 1.0
                   : 0.0;
      });
}

Status listen_at(httpio::HttpServer& server, const std::vector<Url>& urls,
                 tls::ReloadingContext* tls) {
  for (const Url& url : urls) {
    const bool both = std::ranges::any_of(urls, [&](const Url& other) {
      return other.tls() != url.tls() && other.address().to_string() == url.address().to_string();
    });
    if (both && !url.tls()) continue;
    const Result<net::Address> bound =
        server.listen(url.address(), url.tls() ? tls : nullptr, both);
    if (!bound.ok()) return bound.status();
  }
  return Status();
}

}  // namespace gatehouse::member
