#include "proxy/usage/local_clients.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/ascii.h"
#include "etcd/usage/names.h"

namespace gatehouse::usage {
namespace {

LocalClient client_of(uid_t uid, pid_t pid) {
  std::string program = pid == 0 ? "" : program_of(pid);
  return {user_name(uid), program.empty() ? 0 : static_cast<uint32_t>(pid), std::move(program)};
}

// On Debian, the host's own name resolves to 127.0.1.1.
std::vector<std::string> loopback_hosts_of(const std::string& listener, bool ipv6) {
  if (listener != "0.0.0.0" && listener != "::") return {listener};
  if (ipv6) return {"::1"};
  return {"127.0.0.1", "127.0.1.1"};
}

}  // namespace

std::optional<LocalClient> LocalClients::find(std::string_view connection, ProcessSearch& search) {
  const size_t colon = connection.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  if (const auto pid = ascii::parse_integer<pid_t>(connection.substr(0, colon))) {
    const auto uid = ascii::parse_integer<uid_t>(connection.substr(colon + 1));
    return uid ? std::optional(client_of(*uid, *pid)) : std::nullopt;
  }
  const std::optional<SocketOwner> socket = socket_at(connection);
  if (!socket) return std::nullopt;
  {
    const MutexLock lock(mutex_);
    if (const auto found = known_.find(socket->inode); found != known_.end()) return found->second;
  }
  const std::optional<pid_t> pid = search.find(socket->inode);
  LocalClient client = client_of(socket->uid, pid.value_or(0));
  const MutexLock lock(mutex_);
  if (known_.size() >= kMaxRemembered) known_.clear();
  if (pid) known_.emplace(socket->inode, client);
  return client;
}

std::optional<LocalClient> LocalClients::find_quickly(std::string_view connection) {
  const Clock::time_point began = Clock::now();
  MutexLock lock(mutex_);
  paid_until_ = std::max(paid_until_, began - kTimePerSearchTime * kLongestQuickSearch);
  ProcessSearch search(began + (began - paid_until_) / kTimePerSearchTime);
  lock.unlock();
  std::optional<LocalClient> client = find(connection, search);
  if (search.has_begun()) {
    lock.lock();
    paid_until_ += kTimePerSearchTime * (Clock::now() - began);
  }
  return client;
}

// The kernel needs both ends of the connection, so each listener is tried.
std::optional<SocketOwner> LocalClients::socket_at(std::string_view address) const {
  const auto [host, port] = split_address(address);
  const bool ipv6 = host == "[::1]";
  const auto source = loop::SocketAddress::ip(std::string(ipv6 ? "::1" : host), port);
  if (!source.ok()) return std::nullopt;
  for (const loop::ListeningSockets::Entry& listener : sockets_.in_use()) {
    if (listener.type != SOCK_STREAM || listener.address.family() == AF_UNIX) continue;
    for (const std::string& own : loopback_hosts_of(listener.address.host(), ipv6)) {
      const auto destination = loop::SocketAddress::ip(own, listener.address.port());
      if (!destination.ok()) continue;
      if (const auto socket = find_socket(*source, *destination)) return socket;
    }
  }
  return std::nullopt;
}

}  // namespace gatehouse::usage
