// History: the last two hours of a route's traffic, so that a heavy client is still known after the
// alert that it has caused. The Meter keeps only a minute.
//
// Thread: any. update() and report() can take long, so call them in the background.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "etcd/usage/meter.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {

class History {
 public:
  static constexpr uint64_t kPeriodMs = 600'000;
  static constexpr size_t kPeriods = 13;  // two hours, and the period that is being filled
  // update() must be called at least once a minute. It names only programs that are still connected.
  static constexpr uint64_t kUpdateMs = 15'000;

  // The ten largest rows of the last hour in one order, and a last one for the rest.
  struct Ranking {
    gatehousepb::TopRequest::Order order;
    gatehousepb::Traffic traffic;
  };

  // With `private_names`, public_rankings() never has more than the totals.
  explicit History(bool private_names = false)
      : private_names_(private_names), public_names_(!private_names) {}

  // Takes over what the meter has counted since the last call.
  void update(const Meter& meter, uint64_t now_ms, const FindLocalClient& find);
  // As Meter::report().
  gatehousepb::Traffic report(const Meter& meter, uint64_t now_ms,
                              const gatehousepb::TopRequest& request, const FindLocalClient& find);

  // As of the last update, for anybody to see. If any request of that hour had credentials, then not
  // everybody may read the keys, and only the totals are left.
  std::vector<Ranking> public_rankings() const;
  // Whether those have names.
  bool has_public_names() const { return public_names_.load(); }

 private:
  struct Period {
    uint64_t number = 0;
    uint64_t began_ms = UINT64_MAX;
    std::array<TrafficTable, 3> tables;
  };

  TrafficSum sum(const Meter& meter, uint64_t now_ms, uint64_t window_ms,
                 const FindLocalClient& find) const REQUIRES(mutex_);

  const bool private_names_;
  std::atomic<bool> public_names_;
  Mutex mutex_;
  std::array<Period, kPeriods> periods_ GUARDED_BY(mutex_);
  uint64_t next_meter_period_ GUARDED_BY(mutex_) = 0;

  mutable Mutex rankings_mutex_;  // event loops wait for this one
  std::vector<Ranking> rankings_ GUARDED_BY(rankings_mutex_) = {
      {gatehousepb::TopRequest::WRITTEN, {}},
      {gatehousepb::TopRequest::LEASES, {}},
      {gatehousepb::TopRequest::WATCHES, {}}};
};

}  // namespace gatehouse::usage
