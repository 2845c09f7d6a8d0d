// Demand: what clients read and watch at the members that a mirror could serve. The services report
// it, and the keeper (keeper.h) takes candidates from it and reports what it cannot mirror.
//
// A key or prefix becomes a candidate when it is read serializably, or watched, for the second time.
// So does a prefix of moderate size that linearizable reads have listed twice. Its list is limited to kSmallBytes unless the clients have read it whole. The census adds ranges
// with steady traffic, whose lists may take half of the bytes that it has counted. Only requests
// that a member has accepted count, so a client without permission cannot have anything mirrored.
//
// Thread: any.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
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
  static constexpr uint64_t kPeriodsToFade = 10;

  enum class Use : uint8_t {
    kNone,              // it is no reason for a mirror
    kLinearizableRead,  // needs a member anyway, so it counts only if it is large and frequent
    kLinearizableList,  // the same for several keys, without a limit or a filter
    kPartialRead,       // with a limit, or without the values
    kRead,
    kWatch,
    kResumingWatch,  // see Mirrors::resumes()
  };
  static bool is_watch(Use use) { return use == Use::kWatch || use == Use::kResumingWatch; }
  struct Candidate {
    Extent extent;
    bool watched = false;
    size_t max_bytes = SIZE_MAX;  // of its list
    double busy_count = 0;        // from the census; 0 for a repetition
    uint64_t since_ms = 0;
    bool linearizable = false;  // the use that has caused it, which needs no progress notifications
    bool resumes = false;       // that use is kResumingWatch
  };
  struct Obstacles {
    std::map<std::string, Forwarded, std::less<>> by_prefix;  // of a key or directory
    std::optional<Forwarded> general;
  };

  // Requests that are more than `window_ms` apart are no repetition.
  explicit Demand(uint64_t window_ms) : window_ms_(window_ms) {}

  // A member has accepted this request of the client with `metadata`, and has sent `bytes`.
  void note(Use use, const KeyRange& range, size_t bytes, const rpc::Metadata& metadata,
            uint64_t now_ms);
  // A member has sent `bytes` of events up to `revision` to a watcher of `range`.
  void note_events(Use use, const KeyRange& range, int64_t revision, size_t bytes, uint64_t now_ms);
  // What keeps a mirror from being made for the range, if anything.
  std::optional<Forwarded> obstacle(const KeyRange& range) const;

  Loans loans;
  Wakes keeper;  // rung when a mirror can be made or dropped

  // --- For the keeper.
  // The new candidates. Each extent is reported once per period.
  std::vector<Candidate> take();
  // A mirror is being made for the range, which uses up its evidence.
  void spend(const Candidate& candidate, const KeyRange& range);
  void next_period();
  void set_obstacles(Obstacles obstacles);
  // While members report no progress, a mirror could serve nothing else.
  void count_only_linearizable(bool only) { only_linearizable_.store(only); }

 private:
  bool is_first_report(const Extent& extent, Use use);
  void propose(Candidate candidate);
  void propose(Census::Evidence evidence, Use use, uint64_t now_ms);

  const uint64_t window_ms_;
  RecentRanges read_;
  RecentRanges watched_;
  Census reads_;
  Census events_;
  uint64_t periods_ = 0;  // the keeper's
  std::atomic<bool> only_linearizable_{false};
  mutable Mutex mutex_;
  // With Candidate::resumes, which may get a mirror that was denied to other watchers.
  std::set<std::pair<Extent, bool>> reported_ GUARDED_BY(mutex_);
  std::vector<Candidate> candidates_ GUARDED_BY(mutex_);
  Obstacles obstacles_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::mirror
