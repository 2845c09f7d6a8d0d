#include "common/loop/connect.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <list>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/loop/descriptors.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

using ConnectDone = UniqueFunction<void(Result<UniqueFd>)>;

// Keeps the order within each family.
std::vector<SocketAddress> alternate_families(std::vector<SocketAddress> addresses) {
  for (auto next = addresses.begin() + 1; next < addresses.end(); ++next) {
    const int previous = (next - 1)->family();
    const auto other = std::find_if(next, addresses.end(), [previous](const SocketAddress& each) {
      return each.family() != previous;
    });
    if (other != addresses.end()) std::rotate(next, other, other + 1);
  }
  return addresses;
}

class Race final : public Attempt {
 public:
  Race(EventLoop& loop, std::vector<SocketAddress> addresses, const SocketAddress& source,
       uint64_t timeout_ms, ConnectDone done)
      : loop_(loop),
        addresses_(alternate_families(std::move(addresses))),
        source_(source),
        done_(std::move(done)),
        next_timer_(loop, [this] { start_next(); }),
        deadline_(loop, [this] { finish(unavailable("i/o timeout")); }) {
    next_timer_.arm(0);
    deadline_.arm(timeout_ms);
  }

 private:
  static constexpr uint64_t kAttemptDelayMs = 250;

  struct Candidate {
    UniqueFd fd;
    std::unique_ptr<PollWatcher> watcher;  // destroyed before the descriptor is closed
  };

  void start_next() {
    while (next_ < addresses_.size()) {
      if (start(addresses_[next_++])) return next_timer_.arm(kAttemptDelayMs);
    }
    if (candidates_.empty()) finish(failure_);
  }

  // False if the address failed at once.
  bool start(const SocketAddress& address) {
    UniqueFd fd(socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd.valid() || fd.get() >= descriptor_ceilings().sockets) {
      failure_ = uv_status("", fd.valid() ? -EMFILE : -errno);
      return false;
    }
    if (source_.family() == address.family()) bind_to_source(fd.get());
    // A Unix socket connects at once, or fails with EAGAIN if its backlog is full.
    if (::connect(fd.get(), address.get(), address.size()) != 0 && errno != EINPROGRESS &&
        errno != EINTR) {
      failure_ = uv_status("", -errno);
      return false;
    }
    const auto candidate = candidates_.insert(candidates_.end(), {std::move(fd), nullptr});
    candidate->watcher = std::make_unique<PollWatcher>(
        loop_, candidate->fd.get(), [this, candidate](int) { on_writable(candidate); });
    candidate->watcher->watch(UV_WRITABLE);
    return true;
  }

  void bind_to_source(int fd) const {
    // Without this option, each connection would reserve a port for all destinations.
    const int enable = 1;
    setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &enable, sizeof enable);
    // If this fails, as it does behind NAT, the kernel chooses the address.
    std::ignore = bind(fd, source_.get(), source_.size());
  }

  void on_writable(std::list<Candidate>::iterator candidate) {
    candidate->watcher.reset();
    UniqueFd fd = std::move(candidate->fd);
    candidates_.erase(candidate);
    int error = 0;
    socklen_t bytes = sizeof(error);
    if (getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &bytes) != 0) error = errno;
    if (error == 0) return finish(std::move(fd));
    fd.reset();
    failure_ = uv_status("", -error);
    start_next();
  }

  // The callback may destroy this object.
  void finish(Result<UniqueFd> result) {
    next_timer_.cancel();
    deadline_.cancel();
    candidates_.clear();
    std::exchange(done_, nullptr)(std::move(result));
  }

  EventLoop& loop_;
  const std::vector<SocketAddress> addresses_;
  const SocketAddress source_;
  ConnectDone done_;
  size_t next_ = 0;
  Status failure_;
  std::list<Candidate> candidates_;
  env::Timer next_timer_;
  env::Timer deadline_;
};

}  // namespace

std::unique_ptr<Attempt> connect(EventLoop& loop, std::vector<SocketAddress> addresses,
                                 uint64_t timeout_ms, ConnectDone done,
                                 const SocketAddress& source) {
  CHECK_MSG(!addresses.empty(), "a connect without addresses");
  return std::make_unique<Race>(loop, std::move(addresses), source, timeout_ms, std::move(done));
}

}  // namespace gatehouse::loop
