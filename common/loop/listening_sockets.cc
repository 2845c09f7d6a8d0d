#include "common/loop/listening_sockets.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string>

#include "common/base/check.h"
#include "common/env/service.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

constexpr int kFirstActivatedFd = 3;

int socket_option(int fd, int name) {
  int value = 0;
  socklen_t size = sizeof(value);
  return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

std::string host_part(const SocketAddress& address) {
  const std::string text = address.to_string();
  return text.substr(0, text.rfind(':'));
}

bool is_wildcard_address(const SocketAddress& address) {
  return host_part(address) == "[::]" || host_part(address) == "0.0.0.0";
}

bool can_stand_in(const ListeningSockets::Entry& entry, const SocketAddress& wanted) {
  if (wanted.family() == AF_UNIX) return false;
  if (wanted.port() == 0) {
    return entry.origin == ListeningSockets::Origin::kEphemeral &&
           host_part(entry.address) == host_part(wanted);
  }
  return entry.origin == ListeningSockets::Origin::kActivated &&
         entry.address.port() == wanted.port() &&
         (is_wildcard_address(entry.address) || is_wildcard_address(wanted));
}

}  // namespace

Status ListeningSockets::inherit_from_systemd() {
  const bool ours = env::supervisor_number("LISTEN_PID") == static_cast<uint64_t>(getpid());
  const uint64_t count = ours ? env::supervisor_number("LISTEN_FDS").value_or(0) : 0;
  for (const char* name : {"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"}) unsetenv(name);
  for (uint64_t i = 0; i < count; ++i) {
    const Status status = inherit(kFirstActivatedFd + static_cast<int>(i), Origin::kActivated);
    if (status.ok()) continue;
    return invalid_argument("socket activation: " + status.message() +
                            "; use ListenStream= or ListenDatagram= with Accept=no");
  }
  return Status();
}

Status ListeningSockets::inherit(int fd, Origin origin) {
  const std::string what = "descriptor " + std::to_string(fd);
  const int type = socket_option(fd, SO_TYPE);
  if (type != SOCK_DGRAM && (type != SOCK_STREAM || socket_option(fd, SO_ACCEPTCONN) != 1)) {
    return invalid_argument(what + " is not a listening socket");
  }
  const Result<SocketAddress> address = bound_address(fd, what);
  if (!address.ok()) return address.status();
  if (fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0) {
    return uv_status(what, -errno);
  }
  const MutexLock lock(mutex_);
  slots_.push_back({{fd, origin, type, *address}, UniqueFd(fd), /*shared=*/true});
  return Status();
}

UniqueFd ListeningSockets::claim(int type, const SocketAddress& address) {
  const MutexLock lock(mutex_);
  Slot* stand_in = nullptr;
  for (Slot& slot : slots_) {
    if (!slot.unclaimed.valid() || slot.entry.type != type) continue;
    if (slot.entry.address.to_string() == address.to_string()) return std::move(slot.unclaimed);
    if (stand_in == nullptr && can_stand_in(slot.entry, address)) stand_in = &slot;
  }
  return stand_in == nullptr ? UniqueFd() : std::move(stand_in->unclaimed);
}

void ListeningSockets::add(int fd, int type, const SocketAddress& requested) {
  const bool ephemeral = requested.family() != AF_UNIX && requested.port() == 0;
  const MutexLock lock(mutex_);
  slots_.push_back(
      {{fd, ephemeral ? Origin::kEphemeral : Origin::kBound, type, requested}, UniqueFd()});
}

bool ListeningSockets::remove(int fd) {
  const MutexLock lock(mutex_);
  const auto slot = std::find_if(slots_.begin(), slots_.end(),
                                 [fd](const Slot& each) { return each.entry.fd == fd; });
  CHECK(slot != slots_.end());
  const bool last_user = !slot->shared;
  slots_.erase(slot);
  return last_user;
}

std::vector<ListeningSockets::Entry> ListeningSockets::in_use() const {
  const MutexLock lock(mutex_);
  std::vector<Entry> entries;
  for (const Slot& slot : slots_) {
    if (!slot.unclaimed.valid()) entries.push_back(slot.entry);
  }
  return entries;
}

std::vector<ListeningSockets::Entry> ListeningSockets::unclaimed_from_systemd() const {
  const MutexLock lock(mutex_);
  std::vector<Entry> entries;
  for (const Slot& slot : slots_) {
    if (slot.unclaimed.valid() && slot.entry.origin == Origin::kActivated) {
      entries.push_back(slot.entry);
    }
  }
  return entries;
}

Status ListeningSockets::check_all_claimed() const {
  const std::vector<Entry> left = unclaimed_from_systemd();
  if (left.empty()) return Status();
  const std::string flag = left[0].type == SOCK_DGRAM ? "--dns-addr" : "--listen-addr";
  return invalid_argument("socket activation: nothing is configured to listen on " +
                          left[0].address.to_string() + "; set " + flag +
                          " to this address or remove it from the socket unit");
}

void ListeningSockets::take_over() {
  const MutexLock lock(mutex_);
  std::erase_if(slots_, [](const Slot& slot) { return slot.unclaimed.valid(); });
  for (Slot& slot : slots_) slot.shared = slot.entry.origin == Origin::kActivated;
}

void ListeningSockets::hand_over() {
  const MutexLock lock(mutex_);
  for (Slot& slot : slots_) slot.shared = true;
}

}  // namespace gatehouse::loop
