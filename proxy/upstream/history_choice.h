// Which history (docs/histories.md) a proxy uses when its endpoints have several, as when a member
// is forced beside a running majority. The choice depends only on what the endpoints report, so
// all loops and proxies that reach the same endpoints agree. Pure.
#pragma once

#include <cstdint>
#include <span>

#include "common/rpc/metadata.h"

namespace gatehouse::upstream {

// What one endpoint has reported on its current connection.
class ReportedHistory {
 public:
  // An election must not send clients to another history and back.
  static constexpr uint64_t kElectionGraceMs = 10'000;

  // See etcd/history_metadata.h.
  void update(const rpc::Metadata& response, uint64_t now_ms);

  uint64_t id() const { return id_; }  // 0: unknown
  uint64_t start_unix_ms() const { return start_unix_ms_; }
  // It has a leader, or lost it less than kElectionGraceMs ago.
  bool active(uint64_t now_ms) const { return id_ != 0 && now_ms < active_until_ms_; }

 private:
  uint64_t id_ = 0;
  uint64_t start_unix_ms_ = 0;
  uint64_t active_until_ms_ = 0;
};

// The history with the most active endpoints, and the oldest of those. If none is active, it is
// `current`: abandoned members must not stand in while the real ones restart.
uint64_t choose_history(std::span<const ReportedHistory> endpoints, uint64_t current,
                        uint64_t now_ms);

}  // namespace gatehouse::upstream
