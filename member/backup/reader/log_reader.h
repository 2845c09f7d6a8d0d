// LogReader: follows the log of a generation through the fewest segments. Restores, checks and
// merges all use it, so they agree on what the log is.
//
// It bypasses a damaged segment if others hold the same entries, and lists the log again if a
// segment has been merged away. One thread.
#pragma once

#include <functional>
#include <future>
#include <map>
#include <string>
#include <vector>

#include "member/backup/reader/catalog.h"

namespace gatehouse::backup {

// The part of a segment that follows a point. header.after is that point.
struct Segment {
  std::string path;
  Header header;
  std::vector<Record> records;
  std::vector<Checkpoint> checkpoints;
};

class LogReader {
 public:
  struct Options {
    size_t prefetch = 0;  // segments to request in parallel
    bool records = true;  // false: the caller needs only headers; checksums are still verified
    std::function<void(const Status&)> on_bypassed = [](const Status&) {};
  };

  LogReader(Target& target, Generation generation, Options options);

  // A point without a fingerprint matches by its index. Errors for which is_damage() holds name
  // the object.
  Result<Segment> next(const Point& point);
  // The segments that contain the entry after `index`, the one that reaches furthest first.
  std::vector<SegmentName> candidates(uint64_t index) const;

 private:
  void index_segments();
  void prefetch(uint64_t index);
  Result<Segment> choose(const Point& point);
  Result<bool> is_continued(const Point& point, int depth);
  Result<Segment> read(const SegmentName& name, const Point& point, bool records);

  Target& target_;
  Generation generation_;
  const Options options_;
  std::vector<uint64_t> lowest_after_;  // of the segments from each position on
  std::map<std::string, std::shared_future<Result<std::string>>> fetched_;  // by path
};

}  // namespace gatehouse::backup
