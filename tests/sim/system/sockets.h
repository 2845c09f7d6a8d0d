// Sockets: TCP between simulated hosts. Unlike net::MemoryNetwork, a connection may outlive the
// event loop at its other end, so processes can be killed and started again.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/byte_stream.h"
#include "common/env/entropy.h"
#include "common/env/executor.h"
#include "common/net/dialer.h"
#include "tests/sim/system/scheduler.h"

namespace gatehouse::system_sim {

// Where the clients run.
inline constexpr HostId kClientHost = 0;

// "127.0.1.<host>" and "http://127.0.1.<host>:<port>". No real socket is ever opened.
std::string ip_of(HostId host);
std::string url_of(HostId host, uint16_t port);
// "host-<host>" resolves to ip_of(host). This name resolves to the addresses of hosts 1 to 3, unless
// it has been moved, and its lookups never fail.
inline constexpr const char* kSharedName = "members";

// An attempt whose outcome is already known.
class Delay final : public net::Dial {
 public:
  // `done` may destroy it.
  Delay(env::Executor& executor, uint64_t ms, UniqueFunction<void()> done)
      : timer_(executor, [this] { std::exchange(done_, nullptr)(); }), done_(std::move(done)) {
    timer_.arm(ms);
  }

 private:
  env::Timer timer_;
  UniqueFunction<void()> done_;
};

class Sockets {
 public:
  struct Port {
    const void* owner;
    env::Executor* acceptor;  // connections wait in the backlog until it runs
    std::vector<env::Executor*> workers;
    // Called on the chosen worker.
    std::function<void(size_t worker, std::unique_ptr<env::ByteStream>)> accept;
  };

  Sockets(env::Entropy& entropy, const Scheduler& scheduler)
      : entropy_(entropy), scheduler_(scheduler) {}

  // listen() and dial() act for the calling thread's host. A killed thread reaches nobody.
  void listen(uint16_t port, const Port& listener);
  void close(const void* owner);
  void close_ports(HostId host);
  std::unique_ptr<net::Dial> dial(env::Executor& executor, const std::string& address,
                                  uint64_t timeout_ms, net::Dialer::Done done);
  std::unique_ptr<net::Dial> resolve(env::Executor& executor, const std::string& address,
                                     net::NameDialer::Resolved done);

  // One way.
  void set_delays(uint64_t min_ms, uint64_t max_ms) {
    min_delay_ms_ = min_ms;
    max_delay_ms_ = max_ms;
  }
  // Each connection of the host carries this much in each direction, except those of its clients.
  // The excess waits in a buffer without a limit.
  void limit_rate(HostId host, uint64_t bytes_per_ms) { bytes_per_ms_[host] = bytes_per_ms; }
  // As after a lost packet, what `from` sends next on one of its connections to `to` is late.
  void stall_any_connection(HostId from, HostId to, uint64_t ms);
  struct Flow {
    HostId from;
    HostId to;
    uint64_t connection;  // numbered from 1
  };
  // The tap sees everything that is written to an open connection. Null removes it.
  using Tap = std::function<void(const Flow& flow, std::string_view bytes)>;
  void set_tap(Tap tap) { tap_ = std::move(tap); }
  // Nothing passes between the two hosts, and neither is notified. heal() delivers the backlog.
  void partition(HostId a, HostId b) { partitions_.emplace(std::minmax(a, b)); }
  // A firewall rejects new connections in this direction, until heal().
  void refuse(HostId from, HostId to) { refused_.emplace(from, to); }
  // Until heal(), new connections to the host's address reach `owner`, and lookups of its name fail.
  void reassign_address(HostId host, HostId owner) { owners_[host] = owner; }
  // Until heal(), new connections to the host's address reach the backends in turn.
  void balance_address(HostId host, std::vector<HostId> backends) {
    backends_[host] = std::move(backends);
  }
  void move_shared_name(std::vector<HostId> hosts) { shared_name_ = std::move(hosts); }
  void heal();
  // Whether `local` holds a connection to or from `remote`.
  bool connected(HostId local, HostId remote) const;
  // Both ends of every connection of the host see a reset.
  void reset_connections(HostId host);
  // The same for one of the connections between the two, if there are any.
  void reset_any_connection(HostId local, HostId remote);

  uint64_t delivered() const { return delivered_; }

 private:
  class Stream;
  class Dial;
  struct OpenPort;

  bool partitioned(HostId a, HostId b) const { return partitions_.contains(std::minmax(a, b)); }
  uint64_t delay_ms() { return min_delay_ms_ + entropy_.below(max_delay_ms_ - min_delay_ms_ + 1); }
  // 0 if there is no limit.
  uint64_t bytes_per_ms(HostId a, HostId b) const;
  // The local end of one of the connections between the two; null if there is none.
  Stream* any_stream(HostId local, HostId remote);

  env::Entropy& entropy_;
  const Scheduler& scheduler_;
  uint64_t min_delay_ms_ = 1;
  uint64_t max_delay_ms_ = 1;
  uint64_t delivered_ = 0;
  uint64_t connections_ = 0;
  std::map<HostId, uint64_t> bytes_per_ms_;
  Tap tap_;
  std::map<std::pair<HostId, uint16_t>, std::shared_ptr<OpenPort>> ports_;
  std::set<std::pair<HostId, HostId>> partitions_;
  std::set<std::pair<HostId, HostId>> refused_;
  std::map<HostId, HostId> owners_;
  std::map<HostId, std::vector<HostId>> backends_;
  std::vector<HostId> shared_name_ = {1, 2, 3};
  std::vector<Stream*> streams_;
};

}  // namespace gatehouse::system_sim
