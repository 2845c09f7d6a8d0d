#include "proxy/quota/brake.h"

#include <algorithm>

#include "common/base/check.h"

namespace gatehouse::quota {
namespace {

// The proxy looks again after it has passed on this fraction of what the file may still grow.
constexpr int64_t kStepsToQuota = 64;

}  // namespace

Brake::Decision Brake::offer(const queue::Stored& write, std::string_view connection,
                             uint64_t now_ms) {
  constexpr int64_t kMinutesPerHour = 60;
  Decision decision = {.writer = writers_.offer(write, connection, now_ms)};
  const auto bytes = static_cast<int64_t>(write.bytes);
  std::optional<Room> room = databases_.least_room(now_ms);
  if (room) {
    room->bytes -= unreported_bytes_;
    if (kStepsToQuota * bytes < room->growth_bytes - unreported_bytes_) {
      room->bytes += room->fragmented_bytes;
    }
    const auto per_minute = static_cast<int64_t>(decision.writer.offered_bytes);
    decision.refused = room->in_reserve() && kMinutesPerHour * per_minute >= room->bytes;
  }
  if (!decision.refused) {
    add_recent(bytes, now_ms);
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

int64_t Brake::add_recent(int64_t bytes, uint64_t now_ms) {
  if (const uint64_t period = now_ms / kCommitMs; period > period_) {
    previous_bytes_ = period == period_ + 1 ? current_bytes_ : 0;
    current_bytes_ = 0;
    period_ = period;
  }
  current_bytes_ += bytes;
  return current_bytes_ + previous_bytes_;
}

bool Brake::should_ask(const std::optional<Room>& room, bool refused, uint64_t now_ms) const {
  const auto has_waited = [&](uint64_t ms) { return !asked_ms_ || *asked_ms_ + ms <= now_ms; };
  if (refused) return has_waited(kAskWhileRefusingMs);
  if (bytes_since_asking_ < kMinAskBytes) return false;
  // The free pages may turn out to be of no use, so this goes by the file.
  if (room && bytes_since_asking_ >= room->growth_bytes / kStepsToQuota) return true;
  return (!room || room->reported_ms + kOverdueMs <= now_ms) && has_waited(kOverdueMs);
}

void Brake::on_ended(uint64_t bytes, bool stored) {
  in_flight_bytes_ -= static_cast<int64_t>(bytes);
  CHECK(in_flight_bytes_ >= 0);
  if (stored) return;
  unreported_bytes_ = std::max(in_flight_bytes_, unreported_bytes_ - static_cast<int64_t>(bytes));
}

void Brake::on_report(const Report& report, uint64_t now_ms) {
  const std::optional<Room> before = databases_.least_room(now_ms);
  databases_.on_report(report, now_ms);
  const std::optional<Room> after = databases_.least_room(now_ms);
  const int64_t shown = before && after ? after->bytes_in_use - before->bytes_in_use : -1;
  // etcd reports an answered write only after the next commit. A compaction can hide it for good.
  const int64_t uncommitted =
      shown < 0 ? 0 : std::min(unreported_bytes_ - shown, add_recent(0, now_ms));
  unreported_bytes_ = std::max(in_flight_bytes_, uncommitted);
}

}  // namespace gatehouse::quota
