// BulkPacer: limits how much of its large bodies an HTTP/2 server has in flight to one client.
//
// Interleaving streams is not enough to keep small responses fast. gRPC clients grow their windows
// to 16 MiB, so megabytes queue in the socket buffers of both hosts, and nothing can overtake them
// there. The server therefore puts a PING between the frames of large bodies. Its ACK shows how far
// the client has read, and large bodies pause while too many are outstanding.
//
// Some peers take frequent PINGs for an attack. Pacing starts only once the client has sent PINGs
// in quick succession itself, which is how it measures the bandwidth to size those windows.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace gatehouse::http {

class BulkPacer {
 public:
  static constexpr size_t kPingIntervalBytes = size_t{256} * 1024;

  void on_peer_ping(uint64_t now_ms) {
    if (peer_ping_ms_ && now_ms - *peer_ping_ms_ < kQuickPingMs && !enabled()) ++quick_pings_;
    peer_ping_ms_ = now_ms;
  }

  // Counts a frame of a large body. Returns true if a PING must follow it.
  bool on_sent(size_t bytes, uint64_t now_ms) {
    if (!enabled()) return false;
    since_ping_bytes_ += bytes;
    if (since_ping_bytes_ < kPingIntervalBytes) return false;
    since_ping_bytes_ = 0;
    pings_ms_.push_back(now_ms);
    return true;
  }

  void on_ack(uint64_t now_ms) {
    if (pings_ms_.empty()) return;
    round_trip_ms_ = std::min(round_trip_ms_.value_or(kMaxRoundTripMs), now_ms - pings_ms_.front());
    pings_ms_.erase(pings_ms_.begin());
  }

  // One more interval per millisecond of round trip allows at least 2 Gbit/s at any distance.
  bool full() const { return pings_ms_.size() >= kMinIntervals + round_trip_ms_.value_or(0); }

 private:
  static constexpr uint64_t kQuickPingMs = 100;
  static constexpr uint64_t kMaxRoundTripMs = 256;
  static constexpr size_t kMinIntervals = 2;  // one is read while the other's ACK returns

  bool enabled() const { return quick_pings_ >= 2; }

  std::optional<uint64_t> peer_ping_ms_;
  int quick_pings_ = 0;
  size_t since_ping_bytes_ = 0;
  std::vector<uint64_t> pings_ms_;         // when the outstanding PINGs were sent
  std::optional<uint64_t> round_trip_ms_;  // the shortest seen
};

}  // namespace gatehouse::http
