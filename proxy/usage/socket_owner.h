// Asks Linux who has a socket. Any thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/loop/socket_address.h"

namespace gatehouse::usage {

struct SocketOwner {
  uid_t uid = 0;
  uint64_t inode = 0;
};

// The open TCP socket of this host that is connected from `source` to `destination`. This takes
// constant time and needs no privilege.
std::optional<SocketOwner> find_socket(const loop::SocketAddress& source,
                                       const loop::SocketAddress& destination);

// Finds processes by their sockets, in one pass over /proc for all questions. Only root sees the
// processes of other users. Not thread-safe.
class ProcessSearch {
 public:
  using Clock = std::chrono::steady_clock;

  explicit ProcessSearch(Clock::time_point deadline) : deadline_(deadline) {}

  // 0 if no visible process has the socket; nothing if the deadline has passed.
  std::optional<pid_t> find(uint64_t inode);
  bool has_begun() const { return unread_.has_value(); }

 private:
  void list_processes();
  void read_sockets(pid_t pid);

  const Clock::time_point deadline_;
  std::optional<std::vector<pid_t>> unread_;  // the newest last
  std::unordered_map<uint64_t, pid_t> seen_;
};

// Empty if the process has ended or is not visible.
std::string program_of(pid_t pid);
// From /etc/passwd, because a directory service could block. The number if it is not there.
std::string user_name(uid_t uid);

}  // namespace gatehouse::usage
