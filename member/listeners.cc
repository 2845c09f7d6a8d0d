#include "member/listeners.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "member/settings.h"

namespace gatehouse::member {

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
  return keep(dialing_tls(options, logger), dialing);
}

void TlsContexts::add_metrics(metrics::Registry& registry) const {
  tls::add_file_metrics(registry, "client", client.get());
  tls::add_file_metrics(registry, "peer", peer.get());
  tls::add_file_metrics(registry, "peer-dial", dialing.get());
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
