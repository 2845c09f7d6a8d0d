// SlowClients: cancels exchanges whose clients hold memory and make no progress.
//
// Progress is what the client's host acknowledges, so a slow reader differs from a stopped one
// however much the buffers between them hold. Two limits apply to the time without progress:
//
// - A response that is still being produced has the stall timeout of its path.
// - Once client memory is half full, every exchange has a timeout that shrinks as it fills.
//
// Hundreds of stalled watches can fill the memory faster than any timeout. Above three quarters,
// they are therefore canceled at once, the longest stall first, until only a few are left.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "common/env/executor.h"
#include "common/http/backlog.h"
#include "common/httpio/server_observer.h"

namespace gatehouse::httpio {

class ServerConnection;

// The stall timeout in milliseconds for a request's path, without its query; 0: none.
using StallTimeout = std::function<uint64_t(std::string_view path)>;

class SlowClients {
 public:
  static constexpr uint64_t kSweepMs = 100;
  // The timeout at half of the maximum. It falls to 0 at seven eighths.
  static constexpr uint64_t kPressureTimeoutMs = 10'000;

  // `observer` may be null.
  SlowClients(env::Executor& executor, StallTimeout stall_timeout, ServerObserver* observer);

  // Watches the connection until it has no backlog. May be repeated.
  void add(ServerConnection& connection);
  void remove(ServerConnection& connection);

 private:
  struct Candidate {
    http::Backlog backlog;
    ServerConnection* connection;
    size_t connection_bytes;  // of all its backlogs
  };

  void schedule();
  void sweep();
  std::vector<Candidate> collect(uint64_t elapsed_ms) const;
  static bool is_stalled_watch(const Candidate& candidate);
  Status judge(const Candidate& candidate, size_t stalled_watches) const;

  env::Executor& executor_;
  const StallTimeout stall_timeout_;
  ServerObserver* const observer_;
  std::vector<ServerConnection*> connections_;
  uint64_t interval_began_ms_ = 0;
  bool urgent_ = false;
  env::Timer timer_;
};

}  // namespace gatehouse::httpio
