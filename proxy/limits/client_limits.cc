#include "proxy/limits/client_limits.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::limits {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;

}  // namespace

ClientLimits::ClientLimits(const Options& options, metrics::Registry& registry, log::Logger logger)
    : options_(options),
      logger_(std::move(logger)),
      connections_refused_(
          registry.counter("gatehouse_proxy_client_connections_refused_total",
                           "Connections rejected by --max-connections-per-client.")),
      requests_refused_(
          registry.counter("gatehouse_proxy_client_requests_refused_total",
                           "Requests rejected by --max-requests-per-second-per-client.")) {}

bool ClientLimits::admit(const env::PeerInfo& peer) {
  const std::string address(peer.ip());
  if (address.empty()) return true;
  const MutexLock lock(mutex_);
  if (++admitted_ % kSweepEvery == 0) {
    std::erase_if(clients_,
                  [this](const auto& entry) REQUIRES(mutex_) { return forgettable(entry.second); });
  }
  Client& client = clients_[address];
  if (options_.max_connections > 0 && client.connections == options_.max_connections) {
    connections_refused_.add();
    tell(client, address, "too many connections of one client; closing new ones");
    return false;
  }
  ++client.connections;
  return true;
}

void ClientLimits::ended(const env::PeerInfo& peer) {
  const std::string address(peer.ip());
  if (address.empty()) return;
  const MutexLock lock(mutex_);
  const auto found = clients_.find(address);
  CHECK(found != clients_.end() && found->second.connections > 0);
  --found->second.connections;
  if (forgettable(found->second)) clients_.erase(found);
}

bool ClientLimits::admit_request(const env::PeerInfo& peer, uint64_t now_us) {
  if (options_.max_requests_per_second == 0) return true;
  const std::string address(peer.ip());
  if (address.empty()) return true;
  const MutexLock lock(mutex_);
  const auto found = clients_.find(address);
  CHECK(found != clients_.end());
  Client& client = found->second;
  const uint64_t now_ns = now_us * 1000;
  latest_ns_ = std::max(latest_ns_, now_ns);
  const uint64_t interval_ns = kSecondNs / options_.max_requests_per_second;
  const uint64_t due_ns = std::max(client.due_ns, now_ns);
  if (due_ns + interval_ns > now_ns + kSecondNs) {
    requests_refused_.add();
    tell(client, address, "too many requests of one client; refusing them");
    return false;
  }
  client.due_ns = due_ns + interval_ns;
  return true;
}

void ClientLimits::tell(Client& client, std::string_view address, std::string_view what) {
  if (std::exchange(client.told, true)) return;
  LOG_WARN(logger_, what, {"client", address}, {"max-connections", options_.max_connections},
           {"max-requests-per-second", options_.max_requests_per_second});
}

}  // namespace gatehouse::limits
