// Meter: the last minute of traffic of a member, or of one route of a proxy, by client, user and
// key prefix.
//
// Each event loop counts in its own shard, whose lock is contended only during a report. A shard is
// a ring of periods with three bounded tables each.
//
// Thread: any.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <string_view>

#include "common/base/mutex.h"
#include "etcd/usage/local_client.h"
#include "etcd/usage/traffic_table.h"

namespace gatehousepb {
class TopRequest;
class Traffic;
}  // namespace gatehousepb

namespace gatehouse::usage {

struct TrafficSum;

inline constexpr std::string_view kAnonymousRow = "(anonymous)";

// Client, user and key prefix. Each may be empty.
using TrafficNames = std::array<std::string_view, 3>;

class Meter {
 public:
  static constexpr uint64_t kPeriodMs = 5000;
  static constexpr size_t kPeriods = 13;  // a minute, and the period that is being filled

  class Shard {
   public:
    explicit Shard(uint64_t now_ms) : started_ms_(now_ms) {}

    void count(uint64_t now_ms, const TrafficNames& names, const Counts& counts);

    // Open watches are counted exactly; a name is stored once, and only while it has any. Returns
    // the stored prefix, which is valid until the matching remove_watch().
    std::string_view add_watch(const TrafficNames& names);
    void remove_watch(const TrafficNames& names);

   private:
    friend class Meter;

    struct Period {
      uint64_t number = 0;
      std::array<TrafficTable, 3> tables{TrafficTable(/*of_clients=*/true), TrafficTable(),
                                         TrafficTable()};
    };

    // By the names as they were counted.
    void add_to(std::array<NameMap<Counts>, 3>& sums, uint64_t first_period,
                uint64_t end_period) const;

    const uint64_t started_ms_;
    mutable Mutex mutex_;
    std::array<Period, kPeriods> periods_ GUARDED_BY(mutex_);
    std::array<NameMap<uint64_t>, 3> watches_ GUARDED_BY(mutex_);
  };

  // The shard lives as long as the meter. All times are of one monotonic clock.
  Shard& add_shard(uint64_t now_ms);

  // `request` is normalized. The window is extended to the start of a period. With full tables this
  // takes milliseconds per shard, so call it in the background. `find` is needed if connections have
  // been counted, and is called once for each.
  gatehousepb::Traffic report(uint64_t now_ms, const gatehousepb::TopRequest& request,
                              const FindLocalClient& find = nullptr) const;
  // The same for all rows of the periods from `first_period` up to `end_period`, which is excluded.
  // The open watches are included only if that is UINT64_MAX.
  TrafficSum sum(uint64_t now_ms, uint64_t first_period, uint64_t end_period,
                 const FindLocalClient& find) const;

 private:
  mutable Mutex mutex_;
  std::list<Shard> shards_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::usage
