#include "proxy/remote_certificates.h"

#include <chrono>
#include <ctime>
#include <utility>

#include "common/codec/rfc3339.h"
#include "common/tls/file_metrics.h"
#include "common/tls/seen_certificates.h"

namespace gatehouse::proxy {
namespace {

constexpr uint64_t kHandshakeIntervalMs = 3'600'000;

}  // namespace

void add_remote_expiry(metrics::Registry& registry, const std::string& use,
                       const std::string& whose, const tls::ReloadingContext* context,
                       const log::Logger& logger) {
  if (context == nullptr) return;
  tls::SeenCertificates& seen = tls::SeenCertificates::of(*context);
  seen.on_expiring([logger, whose](const tls::SeenCertificates::Certificate& certificate) {
    LOG_WARN_LIMITED(
        logger, "a certificate that was presented to the proxy expires soon", {"by", whose},
        {"name", certificate.name},
        {"not-after", codec::format_rfc3339(std::chrono::seconds(certificate.not_after_s))});
  });
  tls::add_expiry_metric(registry,
                         {{"use", use},
                          {"kind", "remote"},
                          {"file", "a " + whose + "'s certificate (see the proxy's log)"}},
                         [&seen] { return seen.earliest_expiry_s(std::time(nullptr)); });
}

MemberHandshakes::MemberHandshakes(env::Executor& executor, net::Dialer& dialer,
                                   Addresses addresses)
    : dialer_(dialer), addresses_(std::move(addresses)), timer_(executor, [this] { dial(); }) {
  timer_.arm(kHandshakeIntervalMs);
}

void MemberHandshakes::dial() {
  dials_.clear();
  for (const std::string& address : addresses_()) {
    dials_.push_back(dialer_.dial(address, [](const auto& /*connection*/) {}));
  }
  timer_.arm(kHandshakeIntervalMs);
}

}  // namespace gatehouse::proxy
