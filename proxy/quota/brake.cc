#include "proxy/quota/brake.h"

#include "common/base/check.h"

namespace gatehouse::quota {

Brake::Decision Brake::offer(const queue::Stored& write, std::string_view connection,
                             uint64_t now_ms) {
  constexpr int64_t kMinutesPerHour = 60;
  Decision decision = {.writer = writers_.offer(write, connection, now_ms)};
  std::optional<Room> room = databases_.least_room(now_ms);
  if (room) {
    room->bytes -= unreported_bytes_;
    const auto per_minute = static_cast<int64_t>(decision.writer.offered_bytes);
    decision.refused = room->in_reserve() && kMinutesPerHour * per_minute >= room->bytes;
  }
  if (!decision.refused) {
    const auto bytes = static_cast<int64_t>(write.bytes);
    in_flight_bytes_ += bytes;
    unreported_bytes_ += bytes;
    bytes_since_asking_ += bytes;
  }
  decision.ask = should_ask(room, decision.refused, now_ms);
  if (decision.ask) {
    asked_ms_ = now_ms;
    bytes_since_asking_ = 0;
  }
  return decision;
}

bool Brake::should_ask(const std::optional<Room>& room, bool refused, uint64_t now_ms) const {
  const auto has_waited = [&](uint64_t ms) { return !asked_ms_ || *asked_ms_ + ms <= now_ms; };
  if (refused) return has_waited(kAskWhileRefusingMs);
  if (bytes_since_asking_ < kMinAskBytes) return false;
  // The free pages may turn out to be of no use, so this goes by the file.
  if (room && bytes_since_asking_ >= room->growth_bytes / 64) return true;
  return (!room || room->reported_ms + kOverdueMs <= now_ms) && has_waited(kOverdueMs);
}

void Brake::on_ended(uint64_t bytes) {
  in_flight_bytes_ -= static_cast<int64_t>(bytes);
  CHECK(in_flight_bytes_ >= 0);
}

void Brake::on_report(const Report& report, uint64_t now_ms) {
  databases_.on_report(report, now_ms);
  unreported_bytes_ = in_flight_bytes_;
}

}  // namespace gatehouse::quota
