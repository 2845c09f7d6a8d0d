// Demand: what clients read and watch at the members that a mirror could serve. The services report
// it, and the keeper (keeper.h) takes candidates from it and reports what it cannot mirror.
//
// A range becomes a candidate when it is read serializably, or watched, for the second time. The
// census adds busy directories, whose keys need not repeat. Only requests that a member has
// accepted count, so a client without permission cannot have anything mirrored.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "common/base/mutex.h"
#include "common/rpc/metadata.h"
#include "proxy/mirror/census.h"
#include "proxy/mirror/extent.h"
#include "proxy/mirror/forwarded.h"
#include "proxy/mirror/loans.h"
#include "proxy/mirror/recent_ranges.h"
#include "proxy/mirror/wake.h"

namespace gatehouse::mirror {

class Demand {
 public:
  // Between two calls of next_period(). Watchers have as many again, because they do not ask twice.
  static constexpr size_t kMaxCandidates = 256;

  enum class Use : uint8_t {
    kLinearizableRead,  // needs a member anyway, so it counts only in the census
    kPartialRead,       // with a limit, or without the values
    kRead,
    kWatch,
  };
  struct Candidate {
    Extent extent;
    bool watched = false;
    // Clients transfer all of the extent, or use it so much that its size does not matter.
    bool any_size = false;
    bool exact = false;     // a wider mirror is of no use; see Mirror::binds_watchers()
    double busy_count = 0;  // from the census; 0 for a repetition
    uint64_t since_ms = 0;
  };
  struct Obstacles {
    std::map<std::string, Forwarded, std::less<>> by_prefix;  // of a key or directory
    std::optional<Forwarded> general;
  };

  // Requests that are more than `window_ms` apart are no repetition.
  explicit Demand(uint64_t window_ms) : window_ms_(window_ms) {}

  // A member has accepted this request of the client with `metadata`.
  void note(Use use, const KeyRange& range, const rpc::Metadata& metadata, uint64_t now_ms);
  // What keeps a mirror from being made for the range, if anything.
  std::optional<Forwarded> obstacle(const KeyRange& range) const;

  Census census;
  Loans loans;
  Wakes keeper;  // rung when a mirror can be made or dropped

  // --- For the keeper.
  // The new repetitions. Each extent is reported once per period.
  std::vector<Candidate> take();
  void next_period();
  void set_obstacles(Obstacles obstacles);

 private:
  bool is_first_report(const Extent& extent, bool watched);

  const uint64_t window_ms_;
  RecentRanges read_;
  RecentRanges watched_;
  mutable Mutex mutex_;
  std::set<Extent> reported_ GUARDED_BY(mutex_);
  std::vector<Candidate> candidates_ GUARDED_BY(mutex_);
  Obstacles obstacles_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::mirror
