// Journal: what the autopilot did and what it waits for, for the log, the metrics and the page.
// Members merge each other's events, so the history survives as long as one of them runs.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

class Journal {
 public:
  static constexpr size_t kMaxEvents = 50;

  Journal(metrics::Registry& registry, bool enabled, log::Logger logger);

  // An action of this member has ended.
  void record(const autopilotpb::Event& event);
  // Empty: nothing is blocked. Changes are logged.
  void set_waiting(const std::string& reason);

  // For the metrics.
  void show(const autopilotpb::Control& control, uint64_t unix_ms, bool standby);

  void merge(const autopilotpb::MemberReport& report);
  void fill(autopilotpb::MemberReport& report) const;
  // The "autopilot" object of /ui/members; empty if the autopilot is disabled.
  std::string json() const;

 private:
  void insert(const autopilotpb::Event& event) REQUIRES(mutex_);

  const bool enabled_;
  const log::Logger logger_;
  const metrics::Family<metrics::Counter> actions_;
  const metrics::Gauge blocked_;
  const metrics::Gauge paused_;
  const metrics::Gauge limit_reached_;
  const metrics::Gauge replacements_;
  const metrics::Gauge standby_;
  mutable Mutex mutex_;
  std::vector<autopilotpb::Event> events_ GUARDED_BY(mutex_);  // newest first
  std::string waiting_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::autopilot
