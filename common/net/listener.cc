#include "common/net/listener.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <map>
#include <utility>

#include "common/base/check.h"
#include "common/loop/descriptors.h"
#include "common/loop/listening_sockets.h"
#include "common/loop/socket.h"
#include "common/net/local_addresses.h"

namespace gatehouse::net {
namespace {

// Every listener may have this many connections, whatever the others have taken: a flood on the
// client port leaves the metrics port alone.
constexpr size_t kGuaranteedConnections = 8;
// Time for a probe to complete before its connection may be evicted.
constexpr uint64_t kOverflowGraceMs = 150;

// Distinguishes a socket from a later one with the same descriptor; 0 if `fd` is no socket.
ino_t socket_identity(int fd) {
  struct stat info {};
  return fstat(fd, &info) == 0 && S_ISSOCK(info.st_mode) ? info.st_ino : 0;
}

}  // namespace

// Shared by the listener's thread, which adds connections, and those of the workers, where they
// count themselves out.
struct Listener::State : std::enable_shared_from_this<Listener::State> {
  loop::EventLoop& loop;
  const std::vector<loop::EventLoop*> workers;
  Handler& handler;
  const size_t max_connections;
  const size_t first_worker;
  const bool essential;
  Address address;

  std::atomic<uint64_t> accepted{0};
  std::atomic<size_t> open{0};
  std::unique_ptr<std::atomic<size_t>[]> open_on;
  std::atomic<bool> full{false};

  // The listener's thread only.
  std::vector<std::unique_ptr<loop::Acceptor>> acceptors;  // at most one per address family
  struct Overflow {
    ino_t identity;
    size_t worker;
    uint64_t accepted_ms;
  };
  std::map<int, Overflow> overflow;  // by descriptor; some may be closed already

  State(loop::EventLoop& loop_in, std::vector<loop::EventLoop*> workers_in, Handler& handler_in,
        const ListenerOptions& options)
      : loop(loop_in),
        workers(std::move(workers_in)),
        handler(handler_in),
        max_connections(options.max_connections),
        first_worker(options.first_worker % workers.size()),
        essential(options.essential),
        open_on(std::make_unique<std::atomic<size_t>[]>(workers.size())) {}

  // Counts one connection from its making to the end of its socket.
  class Seat {
   public:
    Seat(std::shared_ptr<State> state, size_t worker) : state_(std::move(state)), worker_(worker) {
      state_->open.fetch_add(1);
      state_->open_on[worker_].fetch_add(1);
    }
    ~Seat() {
      state_->open_on[worker_].fetch_sub(1);
      state_->open.fetch_sub(1);
      if (!state_->full.exchange(false)) return;
      State* state = state_.get();
      state->loop.post([kept = std::move(state_)] { kept->resume(); });
    }
    Seat(const Seat&) = delete;
    Seat& operator=(const Seat&) = delete;

   private:
    std::shared_ptr<State> state_;
    const size_t worker_;
  };

  Status add_acceptor(const loop::SocketAddress& local, loop::AcceptorOptions options) {
    options.ceiling = [this] { return ceiling(); };
    auto acceptor = loop::Acceptor::listen(
        loop, local, options, [this](UniqueFd fd) { on_accept(std::move(fd)); },
        [this](const Status& why) { on_exhausted(why); });
    if (!acceptor.ok()) return acceptor.status();
    acceptors.push_back(*std::move(acceptor));
    return Status();
  }

  // 0.0.0.0 gets a second socket instead of a dual-stack one, so that a proxy can exchange sockets
  // with releases that expect IPv4 there. [::] needs a second one only if it inherits such a pair.
  void add_other_family(loop::AcceptorOptions options) {
    if (options.sockets != nullptr) {
      for (const loop::ListeningSockets::Entry& entry : options.sockets->in_use()) {
        const bool activated = entry.origin == loop::ListeningSockets::Origin::kActivated;
        if (activated && entry.address.port() == address.port) return;  // the socket unit decides
      }
    }
    options.ipv6_only = acceptors.front()->local_address().family() == AF_INET;
    if (!options.ipv6_only && options.sockets == nullptr) return;
    // It is no error if the host lacks that family or its side of the port is taken.
    (void)add_acceptor(*loop::SocketAddress::ip(options.ipv6_only ? "::" : "0.0.0.0", address.port),
                       options);
  }

  void resume() {
    for (const auto& acceptor : acceptors) acceptor->resume();
  }

  size_t choose_worker() const {
    size_t best = first_worker;
    for (size_t i = 1; i < workers.size(); ++i) {
      const size_t next = (first_worker + i) % workers.size();
      if (open_on[next].load() < open_on[best].load()) best = next;
    }
    return best;
  }

  int ceiling() const {
    const loop::DescriptorCeilings ceilings = loop::descriptor_ceilings();
    return essential || open.load() < kGuaranteedConnections ? ceilings.sockets : ceilings.overflow;
  }

  // A probe cannot be recognized before it is accepted, so every waiting connection gets a turn.
  void on_exhausted(const Status& why) {
    std::erase_if(overflow, [this](const auto& each) {
      if (loop.now_ms() < each.second.accepted_ms + kOverflowGraceMs) return false;
      // Only the worker closes the socket, so there the check cannot race with a reuse.
      workers[each.second.worker]->post([fd = each.first, identity = each.second.identity] {
        if (socket_identity(fd) == identity) shutdown(fd, SHUT_RDWR);
      });
      return true;
    });
    handler.on_accept_paused(why);
  }

  void on_accept(UniqueFd fd) {
    accepted.fetch_add(1);
    const size_t worker = choose_worker();
    if (!essential && fd.get() >= loop::descriptor_ceilings().clients) {
      overflow[fd.get()] = {socket_identity(fd.get()), worker, loop.now_ms()};
    }
    auto seat = std::make_shared<const Seat>(shared_from_this(), worker);
    workers[worker]->post([this, fd = std::move(fd), seat = std::move(seat), worker]() mutable {
      auto socket = loop::Socket::adopt(*workers[worker], std::move(fd));
      if (!socket.ok()) return;  // the peer is gone already
      (*socket)->hold(std::move(seat));
      handler.on_stream(worker, *std::move(socket));
    });
    if (open.load() < max_connections) return;
    for (const auto& acceptor : acceptors) acceptor->pause();
    full.store(true);
    // The last one may have gone between the two lines.
    if (open.load() < max_connections && full.exchange(false)) {
      resume();
      return;
    }
    handler.on_accept_paused(resource_exhausted("accept on " + address.to_string() + ": " +
                                                std::to_string(max_connections) +
                                                " connections are open"));
  }
};

Result<std::unique_ptr<Listener>> Listener::listen(loop::EventLoop& loop, const Address& address,
                                                   std::vector<loop::EventLoop*> workers,
                                                   Handler& handler,
                                                   const ListenerOptions& options) {
  CHECK_MSG(!workers.empty(), "a listener without workers");
  const Result<std::vector<loop::SocketAddress>> addresses = local_addresses(address);
  if (!addresses.ok()) return addresses.status();
  auto state = std::make_shared<State>(loop, std::move(workers), handler, options);
  Status failure;
  for (const loop::SocketAddress& candidate : *addresses) {
    failure = state->add_acceptor(candidate, options.socket);
    if (!failure.ok()) continue;
    state->address = address;
    if (address.kind == Address::Kind::kTcp) {
      state->address.port = state->acceptors.front()->local_address().port();
    }
    if (is_wildcard(address)) state->add_other_family(options.socket);
    return std::unique_ptr<Listener>(new Listener(std::move(state)));
  }
  return failure;
}

Listener::Listener(std::shared_ptr<State> state) : state_(std::move(state)) {}
Listener::~Listener() { state_->acceptors.clear(); }

void Listener::release_ipv6() {
  if (state_->address.host == "0.0.0.0") state_->acceptors.resize(1);
}

const Address& Listener::address() const { return state_->address; }
uint64_t Listener::accepted() const { return state_->accepted.load(); }
size_t Listener::open() const { return state_->open.load(); }
size_t Listener::open_on(size_t worker) const { return state_->open_on[worker].load(); }

}  // namespace gatehouse::net
