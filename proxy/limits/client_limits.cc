#include "proxy/limits/client_limits.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::limits {
namespace {

bool is_exempt(std::string_view path) {
  return path == "/etcdserverpb.Lease/LeaseKeepAlive" ||
         path.starts_with("/grpc.health.v1.Health/") ||
         (path.starts_with("/v3") && path.ends_with("/lease/keepalive"));
}

// The paths of the v2 API contain keys.
std::string_view method_of(std::string_view path) { return path.starts_with("/v2") ? "/v2" : path; }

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

bool ClientLimits::admit_request(const env::PeerInfo& peer, std::string_view path,
                                 uint64_t now_us) {
  if (options_.max_requests_per_second == 0 || is_exempt(path)) return true;
  const std::string address(peer.ip());
  if (address.empty()) return true;
  const MutexLock lock(mutex_);
  const auto found = clients_.find(address);
  CHECK(found != clients_.end());
  Client& client = found->second;
  latest_us_ = std::max(latest_us_, now_us);
  if (client.rate.admit({peer.address, method_of(path)}, options_.max_requests_per_second,
                        now_us)) {
    return true;
  }
  requests_refused_.add();
  tell(client, address, "too many requests of one client; refusing them");
  return false;
}

void ClientLimits::tell(Client& client, std::string_view address, std::string_view what) {
  if (std::exchange(client.told, true)) return;
  LOG_WARN(logger_, what, {"client", address}, {"max-connections", options_.max_connections},
           {"max-requests-per-second", options_.max_requests_per_second});
}

}  // namespace gatehouse::limits
