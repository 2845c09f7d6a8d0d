// Asks peers for their histories, and explains a conflict to the operator.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "etcd/condition.h"
#include "member/membership/history_record.h"
#include "member/options/options.h"
#include "member/transport/fan_out.h"

namespace gatehouse::history {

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

// Quoted for a shell, if necessary.
std::string shell_word(const std::string& text);

// "run `mkdir ...` and start it with ...": how a stopped member gives its data up and joins the
// cluster at `peer_url`, which may be empty. `listed`: that cluster has an entry for this member.
std::string replacement_steps(const member::Options& options, const membership::HistoryReport& own,
                              const std::string& peer_url, bool listed = true);

// Both histories, and how to keep either one. The last remedy keeps this member's.
etcd::Condition explain_conflict(const member::Options& options,
                                 const membership::HistoryReport& own, const PeerHistory& peer);

// How often a member that waits logs the reason.
inline constexpr uint64_t kConflictReportMs = 10'000;

}  // namespace gatehouse::history
