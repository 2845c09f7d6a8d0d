// ConnectionWindow: how much a server may send ahead of what a client's connection has received.
//
// What exceeds the capacity of the link waits in the server's socket, where it delays every later
// response and cannot be canceled. While that socket is full, etcd also stops reading cancellations.
// The window therefore starts small, and grows only when the link has shown that it needs more.
//
// Pure: time comes in with each call.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace gatehouse::http {

class ConnectionWindow {
 public:
  static constexpr uint32_t kMaxBytes = uint32_t{1} << 30;
  // TCP's slow start only doubles its window in a round trip, so it remains the limit.
  static constexpr uint32_t kGrowth = 4;
  // A round trip also includes the time until each side is scheduled.
  static constexpr uint64_t kSchedulingMs = 25;

  explicit ConnectionWindow(uint32_t initial_bytes) : bytes_(initial_bytes) {}

  uint32_t bytes() const { return bytes_; }

  // Returns true if the window has grown. `round_trip_ms` is that of LinkGauge.
  bool on_received(size_t bytes, uint64_t round_trip_ms, uint64_t now_ms) {
    if (now_ms - period_start_ms_ > std::min(round_trip_ms, UINT64_MAX / 2) + kSchedulingMs) {
      period_start_ms_ = now_ms;
      period_bytes_ = 0;
    }
    period_bytes_ += bytes;
    // nghttp2 renews a window by halves, so a server that it limits may get no more than one half.
    if (period_bytes_ < bytes_ / 2 || bytes_ > kMaxBytes / kGrowth) return false;
    bytes_ *= kGrowth;
    return true;
  }

 private:
  uint32_t bytes_;
  uint64_t period_start_ms_ = 0;
  size_t period_bytes_ = 0;
};

}  // namespace gatehouse::http
