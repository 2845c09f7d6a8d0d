// Replayer: rebuilds a database from one snapshot of a generation and the log that follows it.
//
// It checks every object's checksum, that each segment continues the same history, and that the
// results are those that the member recorded. Errors for which is_damage() holds name the object.
// One thread. Memory is the key index plus a few objects.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "member/backup/reader/catalog.h"
#include "member/backup/reader/database.h"
#include "member/backup/reader/log_reader.h"

namespace gatehouse::backup {

// The last point that exceeds none of the limits.
struct Goal {
  uint64_t index = UINT64_MAX;
  int64_t revision = INT64_MAX;
  uint64_t time_ms = UINT64_MAX;

  bool includes(const Point& point) const {
    return point.index <= index && point.revision <= revision && point.time_ms <= time_ms;
  }
};

class Replayer {
 public:
  struct Options {
    std::string path;        // of the database; an existing file is replaced
    bool temporary = false;  // unlink the file once it is open
    bool check_results = true;
    // Reports a damaged segment whose entries another segment provided.
    std::function<void(const Status&)> on_bypassed = [](const Status&) {};
  };
  using Progress = std::function<void(uint64_t done, uint64_t total)>;

  // The target and the generation outlive it.
  Replayer(Target& target, const Generation& generation, Options options);

  // Must succeed before the other calls. Progress is in bytes.
  Status load(const SnapshotName& snapshot, const Progress& progress);
  // Replays up to the goal or the end of the generation. Progress is in log entries. After an
  // error, point() is the last point that can be restored, and the database may be past it.
  // InvalidArgument, naming the candidates, if the revision at the goal's time is not known.
  Status advance(const Goal& goal, const Progress& progress);

  const Point& point() const { return point_; }
  Database& database() { return *database_; }

 private:
  Result<Header> download(const SnapshotName& snapshot, const Progress& progress);
  // Returns whether the goal is reached.
  Result<bool> apply(const Segment& segment, const Goal& goal);
  // Fails if a revision after point(), which is in `segment`, may have existed at that time.
  Status check_late_writes(Segment segment, uint64_t time_ms);

  Target& target_;
  const Generation& generation_;
  const Options options_;
  std::unique_ptr<Database> database_;
  Point point_;
  LogReader log_;
};

}  // namespace gatehouse::backup
