// SharedBrake: the one Brake of a route, and what operators see of it. See brake.h, databases.h and
// refusals.h for the contracts.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "proxy/quota/brake.h"
#include "proxy/quota/refusals.h"

namespace gatehouse::quota {

class SharedBrake {
 public:
  Brake::Decision offer(const queue::Stored& write, std::string_view connection, uint64_t now_ms);
  void on_ended(uint64_t bytes, bool stored);

  void on_report(const Report& report, uint64_t now_ms);
  bool begin_quota_lookup(uint64_t member_id, uint64_t now_ms);
  void on_quota(uint64_t member_id, int64_t quota_bytes);
  // A member does not give its size or its quota.
  void on_obstacle(std::string obstacle, uint64_t now_ms);
  // Why nothing can be refused. Empty if the brake works, or has not been needed yet.
  std::string obstacle() const;

  std::vector<Refusal> identify(std::string_view connection, std::string_view user,
                                uint64_t now_ms);
  void set_client(std::string_view directory, std::string_view client);
  // Empty as soon as there is room again.
  std::vector<Refusal> refusals(uint64_t now_ms) const;

 private:
  mutable Mutex mutex_;
  Brake brake_ GUARDED_BY(mutex_);
  Refusals refusals_ GUARDED_BY(mutex_);
  std::string obstacle_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::quota
