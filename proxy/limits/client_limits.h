// ClientLimits: how much of the proxy one client may have, so that one who is out of hand does not
// take it from the others. A client is an IP address; those of a Unix socket are not told apart and
// not limited.
//
// Any thread; one for all loops.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/mutex.h"
#include "common/env/byte_stream.h"
#include "common/httpio/admission.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "proxy/limits/rate_limit.h"

namespace gatehouse::limits {

struct Options {
  uint32_t max_connections = 0;          // 0: any number
  uint32_t max_requests_per_second = 0;  // 0: any number; see RateLimit
  bool any() const { return max_connections > 0 || max_requests_per_second > 0; }
};

class ClientLimits final : public httpio::Admission {
 public:
  ClientLimits(const Options& options, metrics::Registry& registry, log::Logger logger);

  // httpio::Admission
  bool admit(const env::PeerInfo& peer) override;
  void ended(const env::PeerInfo& peer) override;

  // One more request on a connection that was admitted; a stream is one. `path` is that of gRPC or
  // HTTP. Lease renewals and health checks always pass. `now_us` is Executor::now_us().
  bool admit_request(const env::PeerInfo& peer, std::string_view path, uint64_t now_us);

 private:
  // Clients without connections are forgotten once their rate is back to nothing, at the latest when
  // so many connections have come.
  static constexpr uint64_t kSweepEvery = 1024;

  struct Client {
    uint32_t connections = 0;
    RateLimit rate;
    bool told = false;  // the log has it
  };

  bool forgettable(const Client& client) const REQUIRES(mutex_) {
    return client.connections == 0 && client.rate.at_rest(latest_us_);
  }
  void tell(Client& client, std::string_view address, std::string_view what);

  const Options options_;
  const log::Logger logger_;
  const metrics::Counter connections_refused_;
  const metrics::Counter requests_refused_;
  Mutex mutex_;
  uint64_t admitted_ GUARDED_BY(mutex_) = 0;
  uint64_t latest_us_ GUARDED_BY(mutex_) = 0;  // of the newest request
  std::unordered_map<std::string, Client> clients_
      GUARDED_BY(mutex_);  // by address, without the port
};

}  // namespace gatehouse::limits
