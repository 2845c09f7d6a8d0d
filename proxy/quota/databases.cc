#include "proxy/quota/databases.h"

#include <algorithm>

namespace gatehouse::quota {
namespace {

// A quota changes only when its member restarts. One that leads to refusals is verified sooner.
constexpr uint64_t kLookUpAgainMs = 600'000;

int64_t free_bytes(const Report& report) {
  return std::max<int64_t>(report.file_bytes - report.bytes_in_use, 0);
}

}  // namespace

int64_t reserve_of(int64_t quota_bytes) {
  // A member's size lags its writes by a commit, which is about 10 MB at full speed.
  constexpr int64_t kMinBytes = int64_t{16} << 20;
  return std::min(std::max(quota_bytes / 20, kMinBytes), quota_bytes / 4);
}

void Databases::on_report(const Report& report, uint64_t now_ms) {
  // The quotas of the others are kept for as long as they would not be looked up again.
  std::erase_if(databases_, [now_ms](const Database& each) {
    return each.reported_ms + kLookUpAgainMs < now_ms;
  });
  Database& database = database_of(report.member_id);
  if (database.report.file_bytes == 0 || database.reported_ms + kValidMs < now_ms) {
    database.unusable_bytes = 0;
  } else if (report.file_bytes > database.report.file_bytes) {
    // Pages that a compaction has freed since the last report may have come after the growth.
    const bool compacted = report.bytes_in_use < database.report.bytes_in_use;
    database.unusable_bytes = free_bytes(compacted ? database.report : report);
  }
  database.unusable_bytes = std::min(database.unusable_bytes, free_bytes(report));
  database.report = report;
  database.reported_ms = now_ms;
}

bool Databases::begin_quota_lookup(uint64_t member_id, uint64_t now_ms) {
  Database& database = database_of(member_id);
  const std::optional<Room> room = database.room();
  const bool urgent = room ? room->in_reserve() : database.looked_up_quota_bytes >= 0;
  const uint64_t pause_ms = urgent ? kValidMs : kLookUpAgainMs;
  if (database.report.quota_bytes != 0) return false;
  if (database.looked_up_ms && now_ms < *database.looked_up_ms + pause_ms) return false;
  database.looked_up_ms = now_ms;
  return true;
}

void Databases::on_quota(uint64_t member_id, int64_t quota_bytes) {
  database_of(member_id).looked_up_quota_bytes = quota_bytes;
}

std::optional<Room> Databases::least_room(uint64_t now_ms) const {
  const auto margin = [](const Room& room) { return room.bytes - room.reserve_bytes; };
  std::optional<Room> least;
  for (const Database& database : databases_) {
    const std::optional<Room> room = database.room();
    if (!room || room->reported_ms + kValidMs < now_ms) continue;
    if (!least || margin(*room) < margin(*least)) least = room;
  }
  return least;
}

Databases::Database& Databases::database_of(uint64_t member_id) {
  const auto found = std::ranges::find(databases_, member_id,
                                       [](const Database& each) { return each.report.member_id; });
  if (found != databases_.end()) return *found;
  return databases_.emplace_back(Report{.member_id = member_id});
}

std::optional<Room> Databases::Database::room() const {
  if (report.cut_off) return std::nullopt;
  const int64_t quota = report.quota_bytes != 0 ? report.quota_bytes : looked_up_quota_bytes;
  // A file that has outgrown a quota that was looked up suggests that the quota has been raised.
  if (quota <= 0 || (report.quota_bytes == 0 && report.file_bytes > quota)) return std::nullopt;
  const int64_t reserve = reserve_of(quota);
  return Room{.bytes = quota - report.bytes_in_use - unusable_bytes,
              .reserve_bytes = reserve,
              .growth_bytes = quota - report.file_bytes,
              .bytes_in_use = report.bytes_in_use,
              .fragmented_bytes = std::max<int64_t>(unusable_bytes - reserve, 0),
              .reported_ms = reported_ms};
}

}  // namespace gatehouse::quota
