#include "common/loop/internals.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "common/base/check.h"
#include "common/base/unique_fd.h"

namespace gatehouse::loop {

void check_uv(int result, const char* call) {
  CHECK_MSG(result >= 0, std::string(call) + ": " + uv_strerror(result));
}

Status uv_status(std::string_view what, int error) {
  std::string message(what);
  if (!message.empty()) message += ": ";
  message += uv_strerror(error);
  return unavailable(std::move(message));
}

bool prepare_to_bind(int fd, const SocketAddress& address) {
  if (address.family() != AF_INET6) return true;
  const auto* v6 = reinterpret_cast<const sockaddr_in6*>(address.get());
  const int only_v6 = IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr) ? 0 : 1;
  return setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only_v6, sizeof(only_v6)) == 0;
}

Result<SocketAddress> bound_address(int fd, std::string_view what) {
  sockaddr_storage storage{};
  socklen_t bytes = sizeof(storage);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &bytes) != 0) {
    return uv_status(what, -errno);
  }
  return SocketAddress(reinterpret_cast<sockaddr*>(&storage), bytes);
}

struct PollWatcher::Handle {
  uv_poll_t poll;
  bool in_callback = false;
  bool closed = false;
  UniqueFunction<void(int)> callback;

  static void on_events(uv_poll_t* poll, int status, int events) {
    Handle* self = static_cast<Handle*>(poll->data);
    self->in_callback = true;
    self->callback(status < 0 ? status : events);
    self->in_callback = false;
    // Dropped by its own callback: what that captured may go only now.
    if (self->closed) self->callback = nullptr;
  }
};

PollWatcher::PollWatcher(EventLoop& loop, int fd, UniqueFunction<void(int)> callback)
    : handle_(new Handle) {
  handle_->callback = std::move(callback);
  handle_->poll.data = handle_;
  check_uv(uv_poll_init(uv_loop_of(loop), &handle_->poll, fd), "uv_poll_init");
}

PollWatcher::~PollWatcher() {
  uv_poll_stop(&handle_->poll);
  handle_->closed = true;
  if (!handle_->in_callback) handle_->callback = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&handle_->poll),
           [](uv_handle_t* handle) { delete static_cast<Handle*>(handle->data); });
}

void PollWatcher::watch(int events) {
  if (events == 0) {
    check_uv(uv_poll_stop(&handle_->poll), "uv_poll_stop");
  } else {
    check_uv(uv_poll_start(&handle_->poll, events, &Handle::on_events), "uv_poll_start");
  }
}

}  // namespace gatehouse::loop
