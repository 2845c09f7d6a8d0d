// Window: how much of one kind of work may be in flight, in the units of demand.h.
//
// A member works on everything that it has received, so whatever is in flight beyond its capacity
// only delays the other clients. The window is sized to keep that delay short while the member stays
// busy. It works in rounds: a few calls of each round are timed, and their mean delay, which is
// the latency without the link's round trip, decides whether the window grows or shrinks.
//
// Not all delay is caused by these calls. A slow disk, an expensive request or a client that
// bypasses the proxy would make the window collapse to no purpose. While the delay is noticeable,
// the window therefore *drains* every two seconds: it lets hardly any calls pass for one
// round. The delay that remains is the *base*, and the allowed delay is derived from it. All windows
// drain at the same instants of their clock, so that they do not take each other's calls for base.
// For the same reason, a deep cut that leaves the delay as it was is undone.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace gatehouse::queue {

class Window {
 public:
  // A burst of 1 MiB in small calls passes at once, but only four calls of unknown cost.
  static constexpr uint64_t kInitialSize = 2048;
  static constexpr uint64_t kMinSize = 16;
  // The delay that the calls may always add.
  static constexpr uint64_t kTargetUs = 25'000;

  // Identifies the round in which a call is timed. 0: it is not timed.
  using Round = uint64_t;
  struct Answer {
    uint64_t delay_us = 0;
    uint32_t weight = 1;
    size_t response_bytes = 0;
    bool abandoned = false;  // the delay is only the time until the client gave up
    bool typical = true;     // if this call was cheap, the next ones probably are too
  };

  // The weight that may be in flight. A single call may weigh more.
  uint64_t limit() const { return drain_ ? kDrainSize : size_; }
  // The mean delay of the last round, and the most that is accepted.
  uint64_t delay_us() const { return delay_us_; }
  bool has_measured() const { return measured_; }
  uint64_t allowed_us() const;
  uint64_t allowed_latency_us() const { return round_trip_us_ + allowed_us(); }

  void set_round_trip(uint64_t round_trip_us) { round_trip_us_ = round_trip_us; }
  // Begins a drain if one is due. Call it before asking for limit().
  void advance(uint64_t in_flight, uint64_t now_us) {
    if (now_us >= next_drain_us_) begin_period(in_flight, now_us);
  }
  // A call has to wait for room. Only such a window grows.
  void on_full() {
    if (!drain_) full_ = true;
  }
  // `in_flight` is the weight without this call. `more_wait`: others are waiting to follow it. A call
  // with a round must be passed to on_answer() or on_no_answer().
  Round on_sent(uint64_t in_flight, uint32_t weight, bool more_wait, uint64_t now_us);
  void on_answer(Round round, const Answer& answer);
  void on_no_answer(Round round);
  // A call has been silent for so long that a drain should not wait for it.
  void on_silent() {
    if (drain_) next_round();
  }
  // Nothing is in flight or waiting.
  void on_idle();
  // The first call after that gets a window of at least this size.
  void begin_burst(uint64_t size) { size_ = std::max(size_, size); }
  // A longer delay is never taken for base.
  void set_max_base(uint64_t base_us) { max_base_us_ = base_us; }

 private:
  struct Timing {
    uint32_t sent = 0;
    uint32_t ended = 0;
    uint32_t answered = 0;
    uint64_t began_us = 0;
    uint64_t total_delay_us = 0;
    uint64_t sample_in_flight = 0;  // the most with which a timed call was sent
    uint64_t heaviest = 0;
    uint64_t peak_in_flight = 0;
    uint64_t small_size = UINT64_MAX;  // the size at which its calls would count as small ones
    bool abandoned = false;
    bool loaded = false;  // calls may have delayed each other
  };

  // The size and the delay before the window was at least halved.
  struct Cut {
    uint64_t size;
    uint64_t delay_us;
  };
  struct Drain {
    uint64_t began_us;
    uint64_t min_us;
    uint64_t in_flight;
  };
  static constexpr uint64_t kDrainSize = 8;

  uint64_t link_allowance_us() const;
  void begin_period(uint64_t in_flight, uint64_t now_us);
  void end_call();
  void end_drain();
  void end_round();
  void update_base();
  void open();
  void shrink();
  void grow();
  void next_round();

  uint64_t size_ = kMinSize;
  uint64_t base_us_ = 0;
  uint64_t max_base_us_ = UINT64_MAX;
  uint64_t drained_base_us_ = 0;  // as the last drain found it
  uint64_t delay_us_ = 0;
  bool full_ = false;  // since the last change of size
  bool ever_cut_ = false;
  bool measured_ = false;
  std::optional<Cut> cut_;  // that the last round made
  std::optional<Drain> drain_;
  uint64_t next_drain_us_ = 0;
  uint64_t round_trip_us_ = 0;
  Round round_ = 1;
  Timing timing_;
};

}  // namespace gatehouse::queue
