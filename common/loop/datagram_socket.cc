#include "common/loop/datagram_socket.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <cerrno>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/unique_fd.h"
#include "common/loop/internals.h"
#include "common/loop/listening_sockets.h"

namespace gatehouse::loop {
namespace {

bool ask_for_destinations(int fd, int family) {
  const int on = 1;
  return family == AF_INET6 ? setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on)) == 0
                            : setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on)) == 0;
}

// What tells where a datagram went tells sendmsg() where one comes from. The way there is for the
// routing table to find, not that on which the question came.
void forget_interface(msghdr& message) {
  cmsghdr* const control = CMSG_FIRSTHDR(&message);
  if (control == nullptr) return;
  if (control->cmsg_level == IPPROTO_IPV6) {
    reinterpret_cast<in6_pktinfo*>(CMSG_DATA(control))->ipi6_ifindex = 0;
  } else {
    reinterpret_cast<in_pktinfo*>(CMSG_DATA(control))->ipi_ifindex = 0;
  }
}

}  // namespace

struct DatagramSocket::State {
  static_assert(CMSG_SPACE(sizeof(in6_pktinfo)) <= sizeof(Route::control));

  EventLoop& loop;
  OnDatagram on_datagram;
  SocketAddress local{};
  UniqueFd fd{};
  std::unique_ptr<PollWatcher> watcher{};
  ListeningSockets* sockets = nullptr;

  ~State() { close(); }

  void close() {
    watcher.reset();
    if (sockets != nullptr && fd.valid()) sockets->remove(fd.get());
    fd.reset();
  }

  void read_some() {
    for (int i = 0; i < kMaxReadsPerTurn; ++i) {
      Route from;
      sockaddr_storage peer{};
      iovec buffer{loop.internals().read_buffer.get(), EventLoop::Internals::kReadBufferBytes};
      msghdr message{};
      message.msg_name = &peer;
      message.msg_namelen = sizeof(peer);
      message.msg_iov = &buffer;
      message.msg_iovlen = 1;
      message.msg_control = from.control.data();
      message.msg_controllen = from.control.size();
      const ssize_t bytes = recvmsg(fd.get(), &message, 0);
      if (bytes < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return;
      if (bytes < 0) continue;  // of an earlier answer, that could not be delivered
      forget_interface(message);
      from.peer = SocketAddress(reinterpret_cast<sockaddr*>(&peer), message.msg_namelen);
      from.control_bytes = message.msg_controllen;
      on_datagram({static_cast<const char*>(buffer.iov_base), static_cast<size_t>(bytes)}, from);
    }
  }
};

Result<std::unique_ptr<DatagramSocket>> DatagramSocket::bind(EventLoop& loop,
                                                             const SocketAddress& address,
                                                             OnDatagram on_datagram,
                                                             ListeningSockets* sockets) {
  const std::string context = "listen udp " + address.to_string();
  auto state = std::unique_ptr<State>(new State{loop, std::move(on_datagram)});
  if (sockets != nullptr) state->fd = sockets->claim(SOCK_DGRAM, address);
  if (!state->fd.valid()) {
    state->fd = UniqueFd(socket(address.family(), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!state->fd.valid() || !prepare_to_bind(state->fd.get(), address) ||
        ::bind(state->fd.get(), address.get(), address.size()) != 0) {
      return uv_status(context, -errno);
    }
    if (sockets != nullptr) sockets->add(state->fd.get(), SOCK_DGRAM, address);
  }
  const int fd = state->fd.get();
  state->sockets = sockets;
  Result<SocketAddress> local = bound_address(fd, context);
  if (!local.ok()) return local.status();
  if (!ask_for_destinations(fd, local->family())) return uv_status(context, -errno);
  state->local = *local;
  return std::unique_ptr<DatagramSocket>(new DatagramSocket(std::move(state)));
}

DatagramSocket::DatagramSocket(std::unique_ptr<State> state) : state_(std::move(state)) {}
DatagramSocket::~DatagramSocket() = default;

const SocketAddress& DatagramSocket::local_address() const { return state_->local; }

void DatagramSocket::start_reading() {
  CHECK(state_->fd.valid());
  state_->watcher = std::make_unique<PollWatcher>(state_->loop, state_->fd.get(),
                                                  [raw = state_.get()](int) { raw->read_some(); });
  state_->watcher->watch(UV_READABLE);
}

void DatagramSocket::stop_reading() { state_->watcher.reset(); }
void DatagramSocket::close() { state_->close(); }

bool DatagramSocket::send(std::string_view bytes, const Route& to) {
  iovec buffer{const_cast<char*>(bytes.data()), bytes.size()};
  msghdr message{};
  message.msg_name = const_cast<sockaddr*>(to.peer.get());
  message.msg_namelen = to.peer.size();
  message.msg_iov = &buffer;
  message.msg_iovlen = 1;
  message.msg_control = const_cast<char*>(to.control.data());
  message.msg_controllen = to.control_bytes;
  return sendmsg(state_->fd.get(), &message, MSG_NOSIGNAL) >= 0;
}

}  // namespace gatehouse::loop
