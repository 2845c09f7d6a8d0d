// LinkGauge: what an HTTP/2 connection has learned about its link, for sizing receive windows.
//
// A peer can send one window per round trip. The default windows are narrow, because they bound
// what a stalled handler makes us hold. Only a distant peer that sends in bulk needs wider ones.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace gatehouse::http {

class LinkGauge {
 public:
  // The peer has answered something after this long.
  void on_answer(uint64_t took_ms) { round_trip_ms_ = std::min(round_trip_ms_, took_ms); }

  void on_body_received(size_t bytes, uint64_t now_ms) {
    if (carries_bulk() || !distant()) return;
    if (now_ms - period_start_ms_ > round_trip_ms_) {
      period_start_ms_ = now_ms;
      period_bytes_ = 0;
    }
    period_bytes_ += bytes;
  }

  // UINT64_MAX before the first answer.
  uint64_t round_trip_ms() const { return round_trip_ms_; }
  bool distant() const { return round_trip_ms_ > 1 && round_trip_ms_ != UINT64_MAX; }
  // The peer is distant, and has sent enough in one round trip to approach a default window.
  bool carries_bulk() const { return period_bytes_ >= kBulkBytes; }

 private:
  // A quarter of the window: TCP's slow start doubles it twice while the wider one is announced.
  static constexpr size_t kBulkBytes = size_t{64} * 1024;

  uint64_t round_trip_ms_ = UINT64_MAX;
  uint64_t period_start_ms_ = 0;
  size_t period_bytes_ = 0;
};

}  // namespace gatehouse::http
