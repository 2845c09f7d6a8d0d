// LocalClients: looks up the programs behind the proxy's local connections, when they are shown or
// logged.
//
// The user of a connection is always known. Its process takes a search, whose result is remembered.
//
// Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "common/base/mutex.h"
#include "common/loop/listening_sockets.h"
#include "etcd/usage/local_client.h"
#include "proxy/usage/socket_owner.h"

namespace gatehouse::usage {

class LocalClients {
 public:
  // The sockets outlive it.
  explicit LocalClients(const loop::ListeningSockets& sockets) : sockets_(sockets) {}

  // For a background thread. See FindLocalClient.
  std::optional<LocalClient> find(std::string_view connection, ProcessSearch& search);
  // For an event loop. These searches together take at most a twentieth of the time. Beyond that,
  // only the user is found.
  std::optional<LocalClient> find_quickly(std::string_view connection);

 private:
  using Clock = ProcessSearch::Clock;

  static constexpr size_t kMaxRemembered = 16'384;
  static constexpr int kTimePerSearchTime = 20;
  static constexpr Clock::duration kLongestQuickSearch = std::chrono::milliseconds(20);

  std::optional<SocketOwner> socket_at(std::string_view address) const;

  const loop::ListeningSockets& sockets_;
  Mutex mutex_;
  // By the socket's inode, because a port is soon used again.
  std::unordered_map<uint64_t, LocalClient> known_ GUARDED_BY(mutex_);
  Clock::time_point paid_until_ GUARDED_BY(mutex_);  // for the quick searches so far
};

}  // namespace gatehouse::usage
