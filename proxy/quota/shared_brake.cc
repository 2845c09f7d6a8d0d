#include "proxy/quota/shared_brake.h"

#include <utility>

namespace gatehouse::quota {

Brake::Decision SharedBrake::offer(const queue::Stored& write, std::string_view connection,
                                   uint64_t now_ms) {
  const MutexLock lock(mutex_);
  const Brake::Decision decision = brake_.offer(write, connection, now_ms);
  if (decision.refused) refusals_.add(decision.writer, connection, now_ms);
  return decision;
}

void SharedBrake::on_ended(uint64_t bytes, bool stored) {
  const MutexLock lock(mutex_);
  brake_.on_ended(bytes, stored);
}

void SharedBrake::on_report(const Report& report, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  brake_.on_report(report, now_ms);
  if (report.quota_bytes < 0 || brake_.databases().least_room(now_ms)) obstacle_.clear();
}

bool SharedBrake::begin_quota_lookup(uint64_t member_id, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  return brake_.databases().begin_quota_lookup(member_id, now_ms);
}

void SharedBrake::on_quota(uint64_t member_id, int64_t quota_bytes) {
  const MutexLock lock(mutex_);
  brake_.databases().on_quota(member_id, quota_bytes);
  obstacle_.clear();
}

void SharedBrake::on_obstacle(std::string obstacle, uint64_t now_ms) {
  const MutexLock lock(mutex_);
  if (!brake_.databases().least_room(now_ms)) obstacle_ = std::move(obstacle);
}

std::string SharedBrake::obstacle() const {
  const MutexLock lock(mutex_);
  return obstacle_;
}

std::vector<Refusal> SharedBrake::identify(std::string_view connection, std::string_view user,
                                           uint64_t now_ms) {
  const MutexLock lock(mutex_);
  return refusals_.identify(connection, user, now_ms);
}

void SharedBrake::set_client(std::string_view directory, std::string_view client) {
  const MutexLock lock(mutex_);
  refusals_.set_client(directory, client);
}

std::vector<Refusal> SharedBrake::refusals(uint64_t now_ms) const {
  const MutexLock lock(mutex_);
  const std::optional<Room> room = brake_.databases().least_room(now_ms);
  // Within one reserve of it, the writes in flight can still lead to refusals.
  if (room && room->bytes >= 2 * room->reserve_bytes) return {};
  return refusals_.current(now_ms);
}

}  // namespace gatehouse::quota
