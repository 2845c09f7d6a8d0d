// Outlier: whether a member fails calls that others would carry out, and how long it is to be
// spared them (Envoy's outlier detection, of consecutive failures). The probe does not see that: a
// member may answer for itself and fail for its clients.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/rpc/client.h"

namespace gatehouse::upstream {

// What the end of a unary call says about the member that had it.
enum class Verdict : uint8_t {
  kNothing,  // the call did not get there, its client did not wait, or the cluster is overloaded
  kServes,   // it answered, be it by refusing what the client asked for
  kFails,    // Unavailable, Internal, Unknown, or silence until the deadline
};
// `took_us`: from its start to its end.
Verdict verdict_on(const rpc::CallResult& result, uint64_t took_us);

class Outlier {
 public:
  // In a row.
  static constexpr uint32_t kFailures = 5;
  static constexpr uint64_t kFirstEjectionMs = 5'000;
  static constexpr uint64_t kLongestEjectionMs = 60'000;
  // Silence of less than this is the client's impatience: an answer may take so long, though etcd's
  // members warn of one that does (--warning-apply-duration).
  static constexpr uint64_t kPatienceUs = 100'000;

  // No more members may be out than in, and one is always in: where most fail it is the cluster
  // that does, an election say, and no choice among them helps. `in` counts the one in question.
  static constexpr bool may_eject(size_t in, size_t out) { return in > out + 1; }

  void on_served() { in_a_row_ = 0; }

  // True at the kFailures-th in a row and whenever as many more have followed. Failures of one turn
  // (`now_ms` is the same) are one: a connection that breaks ends many calls at once.
  bool on_failed(uint64_t now_ms);

  // It is out from now on, for as long as this returns: twice as long as the last time if it has
  // not served for that long since.
  uint64_t eject(uint64_t now_ms);

  uint32_t failures_in_a_row() const { return in_a_row_; }

 private:
  uint32_t in_a_row_ = 0;
  uint64_t last_failure_ms_ = UINT64_MAX;
  uint64_t ejection_ms_ = 0;  // the last one's length
  uint64_t back_ms_ = 0;      // and its end
};

}  // namespace gatehouse::upstream
