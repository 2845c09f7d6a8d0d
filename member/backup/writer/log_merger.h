// LogMerger: rewrites runs of small segments as one, so that a restore needs few requests.
//
// It only adds objects. The result is an ordinary segment that overlaps its sources, so a crash or
// a second merger does no harm. The retention removes the sources later. One thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "member/backup/reader/log_reader.h"

namespace gatehouse::backup {

// How many segments are merged at once.
size_t merge_batch(const Options& options);

class LogMerger {
 public:
  LogMerger(Target& target, size_t batch) : target_(target), batch_(batch) {}

  // Merges a bounded number of batches. Every call is for the same generation.
  Status merge(const Generation& generation);

 private:
  // Returns the index at which the next run starts.
  Result<uint64_t> merge_run(LogReader& reader, const std::string& generation, uint64_t last_index);

  Target& target_;
  const size_t batch_;
  uint64_t done_index_ = 0;
};

}  // namespace gatehouse::backup
