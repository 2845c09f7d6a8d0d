// Metrics of the certificate, CA and CRL files that a program uses.
//
// Header only: its users link common_metrics, which common/tls does not.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "common/metrics/metrics.h"
#include "common/tls/reloading_context.h"

namespace gatehouse::tls {

inline void add_expiry_metric(metrics::Registry& registry, metrics::Labels labels,
                              std::function<double()> expiry_s) {
  registry.computed_gauge(
      "gatehouse_tls_expiry_timestamp_seconds",
      "Earliest notAfter of the certificates, or nextUpdate of the CRLs, loaded "
      "from a file or, for the kind remote, seen in the last day's handshakes.",
      std::move(expiry_s), std::move(labels));
}

// `use` is a label that is unique within the registry, such as "client" or "peer". `context` may be
// null; otherwise it must outlive the last scrape.
inline void add_file_metrics(metrics::Registry& registry, const std::string& use,
                             const ReloadingContext* context) {
  if (context == nullptr) return;
  const std::vector<ReloadingContext::FileStatus> files = context->file_statuses();
  for (size_t i = 0; i < files.size(); ++i) {
    const metrics::Labels labels = {{"use", use}, {"kind", files[i].kind}, {"file", files[i].path}};
    add_expiry_metric(registry, labels,
                      [context, i] { return context->file_statuses()[i].expiry_s; });
    registry.computed_gauge(
        "gatehouse_tls_last_reload_successful",
        "1 if the last attempt to load a TLS file succeeded, 0 if earlier content is still in use.",
        [context, i] { return context->file_statuses()[i].loaded ? 1.0 : 0.0; }, labels);
  }
}

}  // namespace gatehouse::tls
