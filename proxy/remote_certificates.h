// Monitors the expiry of the certificates that members and clients present to the proxy.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "common/net/dialer.h"
#include "common/tls/reloading_context.h"

namespace gatehouse::proxy {

// Exports the earliest expiry that `context` has seen, with the labels of tls::add_file_metrics().
// `whose` is "member" or "client". A client's name is that of a user, so only the log has names.
// `context` may be null; otherwise it must outlive the last scrape.
void add_remote_expiry(metrics::Registry& registry, const std::string& use,
                       const std::string& whose, const tls::ReloadingContext* context,
                       const log::Logger& logger);

// Performs a handshake with each member once an hour. A connection can last for months, and does not
// show that the member's certificate has been renewed.
//
// Thread: the executor's.
class MemberHandshakes {
 public:
  using Addresses = std::function<std::vector<std::string>()>;

  // `executor` and `dialer` outlive it.
  MemberHandshakes(env::Executor& executor, net::Dialer& dialer, Addresses addresses);

 private:
  void dial();

  net::Dialer& dialer_;
  const Addresses addresses_;
  std::vector<std::unique_ptr<net::Dial>> dials_;
  env::Timer timer_;
};

}  // namespace gatehouse::proxy
