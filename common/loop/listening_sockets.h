// ListeningSockets: the listening sockets of a process, where they can outlive it. They may come
// from systemd or from a previous process, and may be passed on to the next one.
//
// An Acceptor or DatagramSocket claims an inherited socket instead of binding a new one, and keeps
// its socket registered here until it closes it.
//
// Thread: any.
#pragma once

#include <vector>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/base/unique_fd.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

class ListeningSockets {
 public:
  // The values are passed between releases.
  enum class Origin : char {
    kActivated = 'a',  // belongs to the service manager
    kBound = 'b',
    kEphemeral = 'e',  // bound to port 0
  };
  struct Entry {
    int fd = -1;
    Origin origin = Origin::kBound;
    int type = 0;  // SOCK_STREAM or SOCK_DGRAM
    SocketAddress address;
  };

  // Inherits the sockets of sd_listen_fds(3), if they are meant for this process, and removes
  // their environment variables. Call it before the process starts threads.
  Status inherit_from_systemd();
  // Takes ownership of `fd`, unless it is neither a listening nor a datagram socket.
  Status inherit(int fd, Origin origin);

  // Returns the inherited socket for `address`, already registered, or an invalid descriptor. An
  // activated socket also matches by port alone if either address is a wildcard.
  UniqueFd claim(int type, const SocketAddress& address);
  // Registers a socket that the caller has bound to `requested`.
  void add(int fd, int type, const SocketAddress& requested);
  // Call before closing. Returns whether the socket ends with this descriptor, so that its file
  // should be removed.
  bool remove(int fd);

  // The descriptors are valid until their users close them.
  std::vector<Entry> in_use() const;
  std::vector<Entry> unclaimed_from_systemd() const;
  // An error that names the first of those, if there is one.
  Status check_all_claimed() const;

  // The previous process no longer needs its sockets. Closes those that were not claimed.
  void take_over();
  // The next process has taken over.
  void hand_over();

 private:
  struct Slot {
    Entry entry;
    UniqueFd unclaimed;
    bool shared = false;  // with another process
  };

  mutable Mutex mutex_;
  std::vector<Slot> slots_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::loop
