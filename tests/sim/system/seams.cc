// Link-time replacements for the functions through which members and proxies reach the operating
// system: event loops, sockets, clocks, random numbers and helper threads. The linker takes these
// definitions instead of those in the libraries, so the product code needs no test hooks.
//
// A function can be replaced here only if its callers are in other libraries: within one library
// the compiler may have inlined the original. `gatehouse-sim --twice` detects a missing seam.
#include <chrono>
#include <ctime>
#include <utility>

#include "common/base/check.h"
#include "common/loop/internals.h"
#include "common/net/listener.h"
#include "common/net/tcp_dialer.h"
#include "member/auth/password.h"
#include "member/auth/password_pool.h"
#include "member/replica/storage.h"
#include "member/transport/snapshot.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/storage.h"

namespace gatehouse {
namespace {

using system_sim::Kernel;

Kernel& kernel() {
  Kernel* const current = Kernel::current();
  CHECK_MSG(current != nullptr, "called outside the simulation's thread");
  return *current;
}

std::chrono::nanoseconds read_clock(clockid_t clock) {
  if (const Kernel* current = Kernel::current()) {
    return std::chrono::milliseconds(clock == CLOCK_REALTIME ? current->unix_ms()
                                                             : current->now_ms());
  }
  timespec now{};
  clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Runs one task in the next turn, unless it is destroyed first.
class Deferred {
 public:
  explicit Deferred(env::Executor& executor)
      : timer_(executor, [this] { std::exchange(task_, nullptr)(); }) {}
  void run(UniqueFunction<void()> task) {
    task_ = std::move(task);
    timer_.arm(0);
  }

 private:
  UniqueFunction<void()> task_;
  env::Timer timer_;
};

class InlineSource final : public transport::SnapshotSource {
 public:
  InlineSource(env::Executor& executor, UniqueFunction<Piece()> next)
      : next_(std::move(next)), later_(executor) {}
  void read(UniqueFunction<void(Piece)> done) override {
    later_.run([this, done = std::move(done)]() mutable { done(next_()); });
  }

 private:
  UniqueFunction<Piece()> next_;
  Deferred later_;
};

class InlineSink final : public transport::SnapshotSink {
 public:
  InlineSink(env::Executor& executor, UniqueFunction<Status(std::string_view)> take)
      : take_(std::move(take)), later_(executor) {}
  void write(std::string bytes, Done done) override {
    later_.run([status = take_(bytes), done = std::move(done)]() mutable { done(status); });
  }
  void finish(Done done) override { write({}, std::move(done)); }

 private:
  UniqueFunction<Status(std::string_view)> take_;
  Deferred later_;
};

}  // namespace

// --- Event loops. There is one thread: `running_` is the queue, and nothing is locked.

namespace loop {

EventLoop::EventLoop() {
  kernel().add(
      {.owner = this,
       .due_ms = [this] { return !running_.empty() || has_turn_end_work() ? 0 : next_timer_ms(); },
       .turn =
           [this] {
             auto tasks = std::exchange(running_, {});
             run_due_timers();
             for (auto& task : tasks) task();
             tasks.clear();
             finish_turn();
           }});
}

EventLoop::~EventLoop() {
  while (!running_.empty() || has_turn_end_work()) {
    std::exchange(running_, {}).clear();
    finish_turn();
  }
  kernel().remove(*this);
}

// A member that starts blocks here while it queries its peers. The other hosts keep running.
void EventLoop::run() {
  runs_ = true;
  while (runs_) kernel().run_for(1);
}

void EventLoop::stop() { runs_ = false; }
void EventLoop::post(UniqueFunction<void()> task) { running_.push_back(std::move(task)); }
uint64_t EventLoop::now_ms() const { return kernel().now_ms(); }
uint64_t EventLoop::now_us() const { return kernel().now_ms() * 1000; }

}  // namespace loop

// --- Sockets

namespace net {

std::unique_ptr<Dial> TcpDialer::dial(const std::string& address, Done done) {
  return kernel().sockets().dial(kernel().host_of(loop_), loop_, address, options_.timeout_ms,
                                 std::move(done));
}

Result<std::unique_ptr<Listener>> Listener::listen(loop::EventLoop& loop, const Address& address,
                                                   std::vector<loop::EventLoop*> workers,
                                                   Handler& handler, const ListenerOptions&) {
  std::unique_ptr<Listener> listener(new Listener(nullptr));
  kernel().sockets().listen(kernel().host_of(loop), address.port,
                            {listener.get(),
                             {workers.begin(), workers.end()},
                             [&handler](size_t worker, std::unique_ptr<env::ByteStream> stream) {
                               handler.on_stream(worker, std::move(stream));
                             }});
  return listener;
}

Listener::~Listener() { kernel().sockets().close(this); }

// Only logged.
const Address& Listener::address() const {
  static const Address unspecified;
  return unspecified;
}

}  // namespace net

// --- Random numbers and helper threads

uint64_t env::SystemEntropy::next() { return kernel().entropy().next(); }

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is the product's
bool auth::PasswordPool::run(env::Executor& executor, std::function<void()> work,
                             std::function<void()> then) {
  work();
  executor.post(std::move(then));
  return true;
}

std::unique_ptr<transport::SnapshotSource> transport::read_on_thread(
    env::Executor& executor, UniqueFunction<SnapshotSource::Piece()> next_piece) {
  return std::make_unique<InlineSource>(executor, std::move(next_piece));
}

std::unique_ptr<transport::SnapshotSink> transport::write_on_thread(
    env::Executor& executor, UniqueFunction<Status(std::string_view)> take) {
  return std::make_unique<InlineSink>(executor, std::move(take));
}

// --- Passwords. Even at its lowest cost, bcrypt would dominate the seeds with authentication.

Result<std::string> auth::hash_password(std::string_view password, uint32_t, std::string_view) {
  return std::string(password);
}

bool auth::password_matches(std::string_view password, std::string_view hash) {
  return password == hash;
}

// --- Storage. replica::open_storage is wrapped (ld --wrap) to set options that have no flag.

Result<replica::Storage> real_open_storage(env::FileSystem&, const replica::StorageOptions&,
                                           const log::Logger&) asm("__real_" OPEN_STORAGE_SYMBOL);
Result<replica::Storage> wrap_open_storage(env::FileSystem&, const replica::StorageOptions&,
                                           const log::Logger&) asm("__wrap_" OPEN_STORAGE_SYMBOL);

Result<replica::Storage> wrap_open_storage(env::FileSystem& files,
                                           const replica::StorageOptions& options,
                                           const log::Logger& logger) {
  replica::StorageOptions adjusted = options;
  if (Kernel::current() != nullptr) system_sim::adjust_for_simulation(adjusted);
  return real_open_storage(files, adjusted, logger);
}

}  // namespace gatehouse

// --- Clocks

std::chrono::steady_clock::time_point std::chrono::steady_clock::now() noexcept {
  return time_point(gatehouse::read_clock(CLOCK_MONOTONIC));
}

std::chrono::system_clock::time_point std::chrono::system_clock::now() noexcept {
  return time_point(gatehouse::read_clock(CLOCK_REALTIME));
}
