// HandBacks: decides when a call that no member can take is handed back to etcd's Go client, which
// then repeats it at its next endpoint (etcd/go_client.h).
//
// The proxy cannot know whether the client has another endpoint. If it has none, the call comes back
// after 25 ms, and fails for good after 100 attempts. So a new call is handed back at once, and one
// that keeps coming back is held for three times as long as it has waited. An hour then takes 20
// attempts with one proxy, and fewer than 100 with seven.
//
// Attempts carry no identifier. They count as one call if they have the same fingerprint and each
// follows the last one closely, unless the deadline shows that the call is new. A mistake in that
// direction only delays a call.
//
// Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>

namespace gatehouse::upstream {

class HandBacks {
 public:
  // A call counts as new for this long. Concurrent calls share the client's round robin, so one of
  // them may come back several times before it reaches another endpoint.
  static constexpr uint64_t kNewMs = 250;
  // The next attempt arrives within this time.
  static constexpr uint64_t kReturnMs = 500;
  // A call is handed back with at least a quarter of its time left, or this much.
  static constexpr uint64_t kMarginMs = 1000;
  // Further calls are not remembered, and are handed back only before their deadlines.
  static constexpr size_t kMaxCalls = 65'536;

  struct Attempt {
    size_t fingerprint = 0;  // of its connection, method and request
    std::optional<uint64_t> deadline_ms;
    bool connecting = false;  // a member may be about to answer, which is worth kNewMs
  };

  // Call it once for each attempt. Returns a time from `now_ms` on; UINT64_MAX means never.
  uint64_t due_ms(const Attempt& attempt, uint64_t now_ms);
  // The outage is over.
  void clear() { calls_.clear(); }

 private:
  struct Known {
    uint64_t first_ms = 0;
    uint64_t timeout_ms = 0;  // the longest that any attempt had left
    uint64_t expires_ms = 0;
  };

  // Null if there is no room for another call.
  Known* find_or_add(size_t fingerprint, uint64_t now_ms);

  std::unordered_map<size_t, Known> calls_;
  uint64_t next_sweep_ms_ = 0;
};

}  // namespace gatehouse::upstream
