// Limit: how much work of one kind and size may be in flight, in the units of demand.h.
//
// By Little's law, a queue that holds the work done in the last T has a latency of T. The limit is
// therefore the work that the members have answered within the target latency T.
//
// That says nothing about members that have had little to do. Until an answer is later than T, the
// limit is at least a credit, so a burst passes as it would on a direct connection.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

namespace gatehouse::queue {

class Limit {
 public:
  // 1 MiB of requests, 16 lists or 4 logins.
  static constexpr uint64_t kCredit = 2048;

  struct Answer {
    uint32_t weight = 1;
    uint64_t latency_us = 0;
    bool alone = false;         // hardly anything else has been in flight beside it
    bool failed = false;        // it may have been quicker than a success can be
    bool like_waiting = false;  // the waiting calls probably cost as much as this one
    bool harmless = false;      // if it is late, something else is the cause
    bool calls_remain = false;  // in flight
    bool calls_wait = false;
  };

  // The delay that is accepted beyond the round trip is a multiple of the base, within bounds.
  struct Allowance {
    uint64_t times_base;
    // Queues take each other's calls for base, so without a maximum they would outbid each other.
    uint64_t max_us;

    uint64_t delay_us(uint64_t base_us) const;
  };
  static constexpr Allowance kOfReads = {.times_base = 3, .max_us = 600'000};
  // On a slow disk, a write that is not alone also waits for the syncs of others and of the backend.
  static constexpr Allowance kOfWrites = {.times_base = 6, .max_us = 1'000'000};

  explicit Limit(Allowance allowance) : allowance_(allowance) {}

  void set_round_trip(uint64_t round_trip_us) { round_trip_us_ = round_trip_us; }
  uint64_t target_us() const { return round_trip_us_ + allowance_.delay_us(base_us_.value_or(0)); }
  uint64_t get(uint64_t now_us);
  bool has_credit() const { return credit_ > 0; }

  void on_answer(const Answer& answer, uint64_t now_us);
  void end_credit() { credit_ = 0; }
  void restore_credit() { credit_ = kCredit; }

 private:
  // Work is counted in such parts of a unit.
  static constexpr uint64_t kParts = 1024;
  struct Answers {
    uint64_t at_us;
    uint64_t work;
  };

  void add_work(uint64_t work, uint64_t now_us);
  void forget_old_work(uint64_t now_us);

  Allowance allowance_;
  std::deque<Answers> answered_;  // within the last T, oldest first
  uint64_t answered_work_ = 0;
  uint64_t credit_ = kCredit;
  uint64_t round_trip_us_ = 0;
  // The delay that these calls do not cause, such as that of the disk or of other hosts' calls. If
  // it rises beyond T, the limit collapses, calls are alone, and it is measured again. The very
  // first success stands in for it.
  std::optional<uint64_t> base_us_;
};

}  // namespace gatehouse::queue
