// Asks peers for their histories, and explains a conflict to the operator.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/log/log.h"
#include "member/membership/history_record.h"
#include "member/options/options.h"
#include "member/transport/fan_out.h"

namespace gatehouse::member {

struct PeerHistory {
  Status status;
  std::string url;
  uint64_t cluster_id = 0;
  std::optional<membership::HistoryReport> report;  // etcd and earlier releases have none
};

// Whoever listens at a target answers, also a member of another cluster or history. `done` runs as
// that of FanOut::ask() does.
void ask_histories(transport::FanOut& fan_out, std::vector<transport::FanOut::Target> targets,
                   uint64_t timeout_ms, std::function<void(const std::vector<PeerHistory>&)> done);

// "history 1f0c…, founded 3 days ago (revision 1200, 87 keys)".
std::string describe_report(const membership::HistoryReport& report);

// Both histories, and the commands that keep either one.
std::string explain_conflict(const Options& options, const membership::HistoryReport& own,
                             const std::string& peer_url, const membership::HistoryReport& peer);

// How often a member that waits because of a conflict calls log_conflict().
inline constexpr uint64_t kConflictReportMs = 10'000;
// `peer` has a report.
void log_conflict(const log::Logger& logger, const Options& options,
                  const membership::HistoryReport& own, const PeerHistory& peer);

}  // namespace gatehouse::member
