// The member's TLS contexts, and the binding of its client URLs.
#pragma once

#include <memory>
#include <vector>

#include "common/base/status.h"
#include "common/httpio/server.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "common/tls/reloading_context.h"
#include "member/options/options.h"

namespace gatehouse::member {

struct TlsContexts {
  // Reads the files that the options name, and logs warnings about their certificates.
  Status load(const Options& options, const log::Logger& logger);
  // The registry must not be collected after this object is destroyed.
  void add_metrics(metrics::Registry& registry) const;

  std::unique_ptr<tls::ReloadingContext> client;  // null if no client or metrics URL uses TLS
  std::unique_ptr<tls::ReloadingContext> peer;    // null if no peer URL uses TLS
  std::unique_ptr<tls::ReloadingContext> dialing;
  bool checks_peer_names = false;
};

// An address that is listed with and without TLS serves both on one socket.
Status listen_at(httpio::HttpServer& server, const std::vector<Url>& urls,
                 tls::ReloadingContext* tls);

}  // namespace gatehouse::member
