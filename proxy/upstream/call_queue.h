// CallQueue: one loop's FairQueue, with its clock, its timer, and what operators see of it.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "proxy/queue/fair_queue.h"
#include "proxy/upstream/metrics.h"

namespace gatehouse::upstream {

class CallQueue final : private env::TurnEndHook {
 public:
  // A client is logged once one of its calls has waited this long.
  static constexpr uint64_t kLogAfterUs = 1'000'000;

  class Entry : public queue::Ticket {
   public:
    // The call has waited, and may be sent now. It may end only calls that have not been sent.
    virtual void on_turn() = 0;

   protected:
    virtual ~Entry() = default;
  };

  struct Members {
    uint64_t round_trip_ms = UINT64_MAX;
    uint64_t term = 0;
    uint64_t probe_ms = UINT64_MAX;  // of the fastest member that answers
  };

  CallQueue(env::Executor& executor, log::Logger logger, const Metrics& metrics);

  // Returns true if the call may be sent now. Either way, end() must follow.
  bool enter(Entry& entry, const queue::Demand& demand, std::string_view client,
             std::optional<uint64_t> deadline_ms);
  void on_progress(Entry& entry) { queue::FairQueue::on_progress(entry, now_us()); }
  // Does nothing if the call has not entered, or has ended.
  void end(Entry& entry, queue::Ending ending, size_t response_bytes);

  // The latest that the probes have found.
  void on_members(const Members& members);

  bool holds(std::string_view client) const { return queue_.holds(client); }
  std::vector<queue::Backlog> backlogs() const { return queue_.backlogs(now_us()); }
  // An item for each client that is being held.
  void describe(debug::Part& part) const;

 private:
  uint64_t now_us() const { return executor_.now_us(); }
  void on_turn_end() override;
  void end_wait(const Entry& entry, uint64_t now_us);
  void poll();

  env::Executor& executor_;
  const log::Logger logger_;
  const Metrics& metrics_;
  queue::FairQueue queue_;
  uint64_t term_ = 0;
  env::Timer poll_timer_{executor_, [this] { poll(); }};
};

}  // namespace gatehouse::upstream
