// Databases: how much room the members have left, by their recent reports.
//
// A database *uses* its size in use, and the free pages that were left over when its file last grew.
// Those have proved too fragmented for what is being written, while those that a compaction frees
// later count as room. The *reserve* is the last part of the quota.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace gatehouse::quota {

// From a member's status.
struct Report {
  uint64_t member_id = 0;
  int64_t file_bytes = 0;
  int64_t bytes_in_use = 0;
  int64_t quota_bytes = 0;  // 0: not reported. Negative: there is no quota
  // It has no leader, or is corrupt. Its size then says nothing about the members that take writes.
  bool cut_off = false;
};

struct Room {
  int64_t bytes = 0;  // that are not used; negative beyond the quota
  int64_t reserve_bytes = 0;
  int64_t growth_bytes = 0;  // by which the file may still grow
  int64_t bytes_in_use = 0;
  // The used free pages beyond one reserve. They are holes between live keys, in which small values
  // may still fit.
  int64_t fragmented_bytes = 0;
  uint64_t reported_ms = 0;

  bool in_reserve() const { return bytes < reserve_bytes; }
};

int64_t reserve_of(int64_t quota_bytes);

class Databases {
 public:
  // A member that has not reported for this long is forgotten.
  static constexpr uint64_t kValidMs = 10'000;

  void on_report(const Report& report, uint64_t now_ms);
  // Whether the member does not report its quota, and it is time to look that up. A true result is
  // not repeated for a while.
  bool begin_quota_lookup(uint64_t member_id, uint64_t now_ms);
  void on_quota(uint64_t member_id, int64_t quota_bytes);

  // That of the member that is closest to raising the alarm. Empty if no quota is known.
  std::optional<Room> least_room(uint64_t now_ms) const;

 private:
  struct Database {
    Report report;
    uint64_t reported_ms = 0;
    int64_t unusable_bytes = 0;
    int64_t looked_up_quota_bytes = 0;
    std::optional<uint64_t> looked_up_ms;

    std::optional<Room> room() const;
  };

  Database& database_of(uint64_t member_id);

  std::vector<Database> databases_;
};

}  // namespace gatehouse::quota
