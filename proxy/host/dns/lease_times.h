// LeaseTimes: how long leases live on, as members have told: the TTL of what is served from a key
// that has one.
//
// A record that ends with its lease must not be remembered beyond that, and only a member knows
// when that is: the key says which lease, not how long it lives. (CoreDNS took the id for seconds:
// GHSA-93mf-426m-g6x9.) No answer waits for a member, though. Until one has told, the TTL is 0:
// nobody remembers anything. Then what was told holds, for a lease that is not revoked can come to
// live longer but not shorter. It is asked for anew when half of it has passed: most are kept
// alive.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "common/env/executor.h"
#include "common/rpc/client.h"

namespace gatehouse::dns {

class LeaseTimes {
 public:
  static constexpr size_t kMaxLeases = 100'000;  // remembered; about 6 MB
  // Questions under way. What is beyond is asked for by a later look-up.
  static constexpr size_t kMaxCalls = 64;
  static constexpr uint64_t kLeastPauseMs = 1000;  // between two questions for one lease
  static constexpr uint64_t kCallTimeoutMs = 5000;

  // Both outlive it.
  LeaseTimes(env::Executor& executor, rpc::CallTarget& members)
      : executor_(executor), members_(members) {}

  // At least so many seconds; 0: not known yet, or it is about to end. Asks a member where that is
  // due.
  uint32_t seconds_left(int64_t lease);

  size_t calls() const { return calls_.size(); }

 private:
  struct Known {
    uint64_t ends_ms = 0;  // Executor::now_ms()
    uint64_t ask_from_ms = 0;
  };

  void ask(int64_t lease);
  void learn(int64_t lease, uint64_t asked_ms, std::string_view response);
  void make_room();

  env::Executor& executor_;
  rpc::CallTarget& members_;
  std::unordered_map<int64_t, Known> known_;
  std::unordered_map<int64_t, std::unique_ptr<rpc::ClientCall>> calls_;
};

}  // namespace gatehouse::dns
