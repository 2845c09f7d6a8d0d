// SharedProbes: the latest successful health probe of each member, shared by the loops of a
// process. A loop that finds a recent result here skips its own routine probe, so the members see
// one probe per interval however many loops there are.
//
// Only good news is shared. When results stop arriving, each loop probes for itself and reaches
// its own verdict.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "proxy/upstream/history_choice.h"
#include "proxy/upstream/member_status.h"

namespace gatehouse::upstream {

class SharedProbes {
 public:
  // The address and the member's ID (0 if unknown): one address may be a load balancer's.
  using Key = std::pair<std::string, uint64_t>;

  struct Probe {
    std::optional<MemberStatus> status;  // empty if the member requires authentication for it
    uint64_t took_us = 0;
    uint64_t expires_ms = 0;       // by then the next result is overdue
    const void* prober = nullptr;  // only compared
    ReportedHistory history;
    uint64_t sent_ms = 0;
  };

  void publish(const Key& key, const Probe& probe, uint64_t now_ms) {
    const MutexLock lock(mutex_);
    probes_[key] = probe;
    std::erase_if(probes_, [now_ms](const auto& each) { return each.second.expires_ms <= now_ms; });
  }

  std::optional<Probe> find(const Key& key, uint64_t now_ms) const {
    const MutexLock lock(mutex_);
    const auto found = probes_.find(key);
    if (found == probes_.end() || found->second.expires_ms <= now_ms) return std::nullopt;
    return found->second;
  }

  // A probe of any member at `address` that was sent later than `after_ms`.
  std::optional<Probe> find_sent_after(const std::string& address, uint64_t after_ms) const {
    const MutexLock lock(mutex_);
    for (const auto& [key, probe] : probes_) {
      if (key.first == address && probe.sent_ms > after_ms) return probe;
    }
    return std::nullopt;
  }

 private:
  mutable Mutex mutex_;
  std::map<Key, Probe> probes_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::upstream
