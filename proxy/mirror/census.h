// Census: the bytes that members have sent for each directory and that a mirror would have saved.
// They are the evidence for a mirror that no client has asked for as a whole.
//
// A key's directory is everything up to its last '/'. Each tally also tracks the one key that has
// most of its requests, if there is one (Boyer and Moore's majority vote).
//
// Beyond kMaxDirectories, no new one is counted until others have faded.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "proxy/mirror/extent.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

class Census {
 public:
  static constexpr size_t kMaxDirectories = 512;
  static constexpr size_t kMaxKeyBytes = 1024;  // longer ones are not counted
  // A directory is reported once it has both, and then at most every kReportMs.
  static constexpr double kMinCount = 8;
  static constexpr double kMinBytes = 16 << 10;
  static constexpr uint64_t kReportMs = 1000;

  struct Evidence {
    Extent extent;  // the directory, or its key with three quarters of the count
    double count = 0;
    size_t bytes = 0;
  };

  // Counts one response. If it has the `revision` of an event, it counts only if an earlier one had
  // that too, because a mirror needs each event once itself.
  std::optional<Evidence> count(const KeyRange& range, size_t bytes, uint64_t now_ms,
                                int64_t revision = 0);
  void forget(const KeyRange& range);
  // Halves the counts. Bytes fade thirty times more slowly.
  void fade();

 private:
  struct Tally {
    void add(std::string_view key);  // "": all of the directory

    double count = 0;
    double bytes = 0;
    std::string leader;
    double votes = 0;
    int64_t revision = 0;
    uint64_t report_ms = 0;
  };

  Mutex mutex_;
  std::map<std::string, Tally, std::less<>> directories_ GUARDED_BY(mutex_);
};

// The longest prefix that all keys of the range have; of a single key its directory.
std::string_view directory_of(const KeyRange& range);

}  // namespace gatehouse::mirror
