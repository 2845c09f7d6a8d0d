// ConnectionPool: keeps connections to peers open between requests.
//
// A connection per request would use up the local ports: outside loopback, Linux keeps each closed
// connection's port for a minute. With TLS, it would also cost a handshake.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/httpio/exchange.h"
#include "common/net/dialer.h"

namespace gatehouse::transport {

// Peers close a connection that has been idle for five seconds, and a request must not meet that.
inline constexpr uint64_t kMaxIdleMs = 4'000;

class ConnectionPool {
 public:
  // Both arguments outlive it.
  ConnectionPool(env::Executor& executor, net::Dialer& dialer)
      : executor_(executor), dialer_(dialer) {}
  ~ConnectionPool();
  ConnectionPool(const ConnectionPool&) = delete;
  ConnectionPool& operator=(const ConnectionPool&) = delete;

  // Whether take() would return an open connection.
  bool has_idle(const std::string& url);
  // An exchange for `user` that is not busy: the most recently used one that is connected to `url`,
  // or else a new one. `timeout_ms` limits dialing and silence.
  std::unique_ptr<httpio::Exchange> take(const std::string& url, uint64_t timeout_ms,
                                         httpio::Exchange::User& user);
  // Takes back an exchange in any state, also from inside its callbacks. A request in progress is
  // canceled. Null is ignored.
  void put_back(const std::string& url, std::unique_ptr<httpio::Exchange> exchange);
  // Closes the present connections to `url`: idle ones now, the others when they are put back.
  void retire(const std::string& url);

 private:
  void discard(std::unique_ptr<httpio::Exchange> exchange);
  void discard_closed();

  env::Executor& executor_;
  net::Dialer& dialer_;
  std::map<std::string, std::vector<std::unique_ptr<httpio::Exchange>>>
      idle_;                                                        // most recently used last
  std::map<std::string, std::set<const httpio::Exchange*>> taken_;  // and not retired
  env::Timer sweep_{executor_, [this] { discard_closed(); }};
};

}  // namespace gatehouse::transport
