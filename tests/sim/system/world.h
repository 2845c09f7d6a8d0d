// World: what the scenario and the clients share. The scenario states here what the cluster
// promises at the moment, and each client checks its own part of that.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/system/kernel.h"
#include "tests/sim/system/ledger.h"
#include "tests/sim/system/member_host.h"
#include "tests/sim/system/proxy_host.h"

namespace gatehouse::system_sim {

// The longest pauses that a client of a proxy may see.
struct Bounds {
  uint64_t write_ms;
  uint64_t read_ms;  // also for watches, and for the age of a serializable read
};

// One disk is slow or hangs.
inline constexpr Bounds kDiskFaultBounds{2000, 5000};
// One member is lost in another way. The election may need several rounds of up to 2 s each.
inline constexpr Bounds kMemberFaultBounds{7000, 7000};

struct World {
  World(uint64_t seed, bool verbose) : kernel(seed, verbose) {
    kernel.scheduler().launch(0, [this] { client_loop.run(); });
  }

  // Ends all threads. Required before the clients are destroyed.
  void shut_down() {
    client_loop.stop();
    kernel.run_for(0);
    for (MemberHost& member : members) member.kill();
    for (MemberHost& member : other_cluster) member.kill();
    for (ProxyHost& proxy : proxies) proxy.stop(/*crash=*/true);
    kernel.scheduler().join_all();
  }

  // The current epoch with everything that any member has applied.
  const Epoch& history() {
    for (const MemberHost& member : members) {
      if (!member.running() || strangers.contains(member.host())) continue;
      ledger.extend(*member.store().view(), kernel.now_ms());
    }
    return ledger.current();
  }

  // Whether progress has been promised without interruption since that time.
  bool promised_since(uint64_t ms) const { return promised_from_ms <= ms; }
  // Whether something that has been due since `due_ms` (or kNever) has exceeded its bound.
  bool overdue(uint64_t due_ms, uint64_t bound_ms) const {
    const uint64_t from_ms = std::max(due_ms, promised_from_ms);
    return from_ms != kNever && kernel.now_ms() > from_ms + bound_ms;
  }

  Kernel kernel;
  Bucket bucket{kernel};
  loop::EventLoop client_loop;  // on host 0
  std::deque<MemberHost> members;
  std::deque<MemberHost> other_cluster;  // which no client may reach
  std::deque<ProxyHost> proxies;
  Ledger ledger;
  std::set<HostId> strangers;  // members whose data is not part of the ledger

  // Since then a healthy majority has existed that all proxies can reach; kNever: not now.
  uint64_t promised_from_ms = kNever;
  Bounds bounds = kDiskFaultBounds;
  // The highest revision of this epoch in the answer to a write or a linearizable read.
  int64_t acknowledged = 0;
  // Every key and value that a writer or the operator has sent.
  std::set<std::pair<std::string, std::string>> written;
  bool slow_clients_paused = false;
  bool watch_churn = false;  // see watch_streams.h
  // When AuthEnable was acknowledged.
  uint64_t auth_enabled_ms = kNever;

  struct Counts {
    uint64_t answers = 0;
    uint64_t watch_events = 0;
    uint64_t renewals = 0;
    uint64_t denials = 0;
  } counts;
};

}  // namespace gatehouse::system_sim
