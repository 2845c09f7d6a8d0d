// Link-time replacements for the functions through which members and proxies reach the operating
// system: event loops, sockets, clocks and random numbers. The linker takes these
// definitions instead of those in the libraries, so the product code needs no test hooks.
//
// A function can be replaced here only if its callers are in other libraries: within one library
// the compiler may have inlined the original. `gatehouse-sim --twice` detects a missing seam.
#include <chrono>
#include <ctime>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/lifetime.h"
#include "common/env/resource_limits.h"
#include "common/env/service.h"
#include "common/loop/internals.h"
#include "common/loop/resolver.h"
#include "common/net/listener.h"
#include "common/net/tcp_dialer.h"
#include "member/api/watch.h"
#include "member/auth/password.h"
#include "member/backend/residency.h"
#include "member/replica/storage.h"
#include "proxy/host/declarations/store.h"
#include "proxy/host/dns/server.h"
#include "proxy/host/templates/templates.h"
#include "proxy/upgrade/upgrader.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/liar.h"
#include "tests/sim/system/proxy_host.h"
#include "tests/sim/system/recovery_paths.h"
#include "tests/sim/system/storage.h"
#include "tests/sim/system/wrap.h"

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

}  // namespace

// --- Event loops. No thread is preempted: `running_` is the queue, and nothing is locked.

namespace loop {

EventLoop::EventLoop() = default;

EventLoop::~EventLoop() {
  while (!running_.empty() || has_turn_end_work()) {
    std::exchange(running_, {}).clear();
    finish_turn();
  }
}

void EventLoop::run() {
  const std::function<uint64_t()> due_ms = [this] {
    return !running_.empty() || has_turn_end_work() ? 0 : next_timer_ms();
  };
  std::vector<UniqueFunction<void()>> tasks;
  for (runs_ = true; runs_;) {
    kernel().scheduler().wait_until(due_ms);
    tasks.swap(running_);
    run_due_timers();
    for (auto& task : tasks) task();
    tasks.clear();
    finish_turn();
  }
}

void EventLoop::stop() {
  post([this] { runs_ = false; });
}

void EventLoop::post(UniqueFunction<void()> task) { running_.push_back(std::move(task)); }
uint64_t EventLoop::now_ms() const { return kernel().now_ms(); }
uint64_t EventLoop::now_us() const { return kernel().now_ms() * 1000; }

// Members resolve only peer URLs, which are IP addresses here.
std::unique_ptr<Attempt> resolve(EventLoop& loop, const std::string& host, uint16_t port,
                                 UniqueFunction<void(Result<std::vector<SocketAddress>>)> done) {
  struct Lookup final : Attempt {
    env::Lifetime lifetime;
  };
  const Result<SocketAddress> address = SocketAddress::ip(host, port);
  CHECK_MSG(address.ok(), "a peer URL with a host name");
  auto lookup = std::make_unique<Lookup>();
  loop.post(
      [owner = lookup->lifetime.observe(), found = *address, done = std::move(done)]() mutable {
        if (!owner.expired()) done(std::vector{found});
      });
  return lookup;
}

}  // namespace loop

// --- Sockets

namespace net {

std::unique_ptr<Dial> TcpDialer::dial(const std::string& address, Done done) {
  return kernel().sockets().dial(loop_, address, options_.timeout_ms, std::move(done));
}

std::unique_ptr<Dial> TcpDialer::resolve(const std::string& address, Resolved done) {
  return kernel().sockets().resolve(loop_, address, std::move(done));
}

std::unique_ptr<Dial> TcpDialer::dial_at(const std::string& address, const Result<std::string>& ip,
                                         Done done) {
  if (ip.ok() && !ip->empty())
    return dial(*ip + address.substr(address.rfind(':')), std::move(done));
  return std::make_unique<system_sim::Delay>(
      loop_, ip.ok() ? options_.timeout_ms : 0,
      [why = ip.ok() ? unavailable("i/o timeout") : ip.status(), done = std::move(done)]() mutable {
        done(why);
      });
}

Result<std::unique_ptr<Listener>> Listener::listen(loop::EventLoop& loop, const Address& address,
                                                   std::vector<loop::EventLoop*> workers,
                                                   Handler& handler, const ListenerOptions&) {
  std::unique_ptr<Listener> listener(new Listener(nullptr));
  kernel().sockets().listen(address.port,
                            {listener.get(),
                             &loop,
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

// --- CPUs. A seed must replay alike on every machine.

size_t env::available_cpus() { return 2; }

// --- Random numbers

uint64_t env::SystemEntropy::next() { return kernel().entropy().next(); }

// --- The proxy's contacts with its host

Status env::notify_supervisor(std::string_view) { return Status(); }

void upgrade::Upgrader::open() {}

void agent::Store::open(DeclaredFiles::OnChange on_change,
                        std::function<void(ServiceChange)> on_service) {
  on_change_ = on_change;
  on_service_ = std::move(on_service);
  system_sim::ProxyHost::follow_declarations(executor_, std::move(on_change));
}

Result<net::Address> dns::Server::listen(const net::Address& address, loop::ListeningSockets*) {
  system_sim::ProxyHost::serve_dns(loop_, responder_);
  return address;
}

void dns::Server::serve() {}

void templates::Templates::declare(const std::vector<TemplateDeclaration>& declared) {
  if (declared.empty()) return feeds_.clear();
  if (!feeds_.empty()) return;
  const auto render = [](const Snapshots& snapshots) {
    for (const auto& [name, snapshot] : snapshots) {
      if (snapshot.error.ok()) system_sim::ProxyHost::render(name, snapshot.input());
    }
  };
  feeds_.emplace_back().inputs.emplace(cluster_, limit_, options_, declared, sources::Sightings(),
                                       render);
}

// --- Passwords. Even at its lowest cost, bcrypt would dominate the seeds with authentication.

Result<std::string> auth::hash_password(std::string_view password, uint32_t, std::string_view) {
  return std::string(password);
}

bool auth::password_matches(std::string_view password, std::string_view hash) {
  return password == hash;
}

// --- Storage. replica::open_storage is wrapped (ld --wrap) to set options that have no flag.

namespace {

// The host's page cache must not affect a seed. In some turns, reads find no page in memory.
bool page_is_cached(std::string_view /*bytes*/, bool load) {
  Kernel* const current = Kernel::current();
  if (load || current == nullptr || current->trace_hash() % 7 != 0) return true;
  current->count("page cache misses");
  return false;
}

}  // namespace

// clang-format off
WRAP("_ZN9gatehouse7replica12open_storageERNS_3env10FileSystemERKNS0_14StorageOptionsERKNS_3log6LoggerE",
     Result<replica::Storage>, open_storage,
     env::FileSystem& files, const replica::StorageOptions& options, const log::Logger& logger) {
  replica::StorageOptions adjusted = options;
  if (Kernel::current() != nullptr) system_sim::adjust_for_simulation(adjusted);
  backend::simulate_page_cache(page_is_cached);
  return real_open_storage(files, adjusted, logger);
}

// --- Watches

WRAP("_ZN9gatehouse3api9add_watchERNS_3rpc6ServerERNS0_12WatchServiceE",
     void, add_watch, rpc::Server& server, api::WatchService& service) {
  real_add_watch(server, service);
  system_sim::add_liar(server);
}

// --- Logs

WRAP("_ZNK9gatehouse3log6Logger5writeENS0_5LevelENS0_5PlaceESt17basic_string_viewIcSt11char_traitsIcEESt4spanIKNS0_5FieldELm18446744073709551615EE",
     void, write_log, const log::Logger* self, log::Level level, log::Place place,
     std::string_view message, std::span<const log::Field> fields) {
  if (Kernel* const current = Kernel::current()) {
    if (current->scheduler().killed()) return;
    system_sim::count_recovery_path(*current, message, fields);
    if (!current->verbose()) return;
  }
  real_write_log(self, level, place, message, fields);
}
// clang-format on

}  // namespace gatehouse

// --- Clocks

std::chrono::steady_clock::time_point std::chrono::steady_clock::now() noexcept {
  return time_point(gatehouse::read_clock(CLOCK_MONOTONIC));
}

std::chrono::system_clock::time_point std::chrono::system_clock::now() noexcept {
  return time_point(gatehouse::read_clock(CLOCK_REALTIME));
}
