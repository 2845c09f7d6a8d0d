// What a target contains, judged by object names and heads. Unknown names are ignored.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "member/backup/format.h"
#include "member/backup/metadata.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

// Every point from `first` to `last` can be restored, provided that the objects are intact.
struct Window {
  Point first;
  Point last;
};

struct Part {
  SnapshotName owner;
  std::string path;
  uint64_t bytes = 0;  // as listed
};

// An unbroken stretch of one history: its snapshots and its log.
struct Generation {
  std::string name;
  Header head = {};  // zero unless head_status is OK
  Status head_status;
  std::vector<SnapshotName> snapshots;  // ascending index
  std::vector<SegmentName> segments;    // ascending last index; they may overlap
  std::vector<SnapshotName> archive;    // ascending index
  std::vector<Part> parts;
  Label label;
  uint64_t bytes = 0;
  std::string writer;  // name and client URLs of the member that wrote the head, if recorded
  Floors floors;       // where its listings started

  // The latest point that was written. Objects that lead to it may be missing.
  Point end() const;
  // When a member last wrote to it.
  uint64_t updated_ms() const;
  // Until when it has all writes. This precedes updated_ms() if the writer was behind its cluster.
  uint64_t covered_ms() const;
  // The position of the first segment, at or after `from`, that continues the log after `index`.
  std::optional<size_t> find_segment(uint64_t index, size_t from = 0) const;
  // In ascending order. More than one means that segments are missing.
  std::vector<Window> windows() const;
  // NotFound, naming the segment that should follow `point`.
  Status missing_after(const Point& point) const;
  // Where the log resumes if no segment continues it after `index`.
  uint64_t end_of_gap(uint64_t index) const;
  // The listed points after which the clock passed `time_ms`, or had yet to. There are several if
  // it was set back.
  std::vector<Point> points_at(uint64_t time_ms) const;

  // The highest floor of the log that keeps the segments after `index`, written or not.
  uint64_t log_floor_for(uint64_t index) const;
  // The highest floors that keep all of its objects.
  Floors highest_floors() const;

  // Unknown histories are never the same.
  bool same_history(const Generation& other) const {
    return label.history.known() && label.history.id == other.label.history.id;
  }
  // Whether it ends before another generation of its history begins.
  bool precedes(const Generation& other) const {
    return same_history(other) && end().index <= other.label.start_index;
  }
};

// `second` if it extends `first`, and otherwise `first`.
Header effective_head(const Header& first, const Header& second);
// The latest intact second head that extends `first`, or else `first`.
Result<Header> read_latest_head(Target& target, const std::string& generation, const Header& first);
// Zero if the object is missing or damaged.
Result<Label> read_label(Target& target, const std::string& generation);
// Zero if the check is missing or cannot be read.
Result<Floors> read_floors(Target& target, const std::string& generation);

// Sorted by name, which starts with the creation time.
Result<std::vector<std::string>> list_generations(Target& target);
Result<std::vector<SnapshotName>> list_snapshots(Target& target, const std::string& generation,
                                                 bool archived = false, uint64_t floor = 0);
Result<std::vector<SegmentName>> list_segments(Target& target, const std::string& generation,
                                               uint64_t floor);
// May omit the objects below the floors. Its cost does not depend on how many were deleted there.
Result<Generation> read_generation(Target& target, const std::string& name, const Floors& floors);
// Also finds restore points below the recorded floors, which an operator may have undeleted.
Result<Generation> read_generation(Target& target, const std::string& name);

struct UnreadableGeneration {
  std::string name;
  Status error;
  Point end;  // by the names of its objects; zero if they cannot be listed

  // Whether it may have been written after that time.
  bool may_outlast(uint64_t time_ms) const;
};

// With `unreadable`, a generation whose error is_unreadable() is added there and is not a failure.
Result<std::vector<Generation>> read_catalog(
    Target& target, std::vector<UnreadableGeneration>* unreadable = nullptr);

}  // namespace gatehouse::backup
