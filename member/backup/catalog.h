// What a target contains, judged by object names and heads. Unknown names are ignored.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "member/backup/format.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

// Every point from `first` to `last` can be restored, provided that the objects are intact.
struct Window {
  Point first;
  Point last;
};

// The snapshots and the log of one history.
struct Generation {
  std::string name;
  Header head = {};  // zero unless head_status is OK
  Status head_status;
  std::vector<SnapshotName> snapshots;  // ascending index
  std::vector<SegmentName> segments;    // ascending last index; they may overlap
  std::vector<std::string> parts;       // file names
  uint64_t bytes = 0;

  // The latest point that was written. Objects that lead to it may be missing.
  Point end() const;
  // When a member last wrote to it.
  uint64_t updated_ms() const;
  // The position of the first segment, at or after `from`, that continues the log after `index`.
  std::optional<size_t> find_segment(uint64_t index, size_t from = 0) const;
  // In ascending order. More than one means that segments are missing.
  std::vector<Window> windows() const;
  // NotFound, naming the segment that should follow `point`.
  Status missing_after(const Point& point) const;
};

// Sorted by name, which starts with the creation time.
Result<std::vector<std::string>> list_generations(Target& target);
Result<std::vector<SnapshotName>> list_snapshots(Target& target, const std::string& generation);
Result<std::vector<Generation>> read_catalog(Target& target);

}  // namespace gatehouse::backup
