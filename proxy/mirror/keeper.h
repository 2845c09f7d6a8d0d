// Keeper: which ranges are mirrored. Feeds the mirrors that the configuration names and, where that
// is wanted, makes others of what members are asked for again and again (census.h).
//
//   made      a directory was read kReads times in about ten seconds, or kWatchers came to watch it
//             within a minute or so; where it is one key that has most of that, the key alone
//   dropped   idle    nobody has read or watched it for MirrorsOptions::idle_ms
//             large   more than it may have (Mirrors::room_for)
//             hot     it changes so often that members do more for the mirror than for its readers
//             denied  the members do not let the proxy read it
//             room    there are too many, or they are too much together: the least used one goes
//             within  a larger one has its keys
//             old     members before 3.4.31 and 3.5.13 do not tell how far a part of the keys is
//
// What was dropped for large, hot, denied or room passes through for kRestMs before it is looked at again.
//
// Thread: the upstream's loop. Destroy before the upstream.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "proxy/mirror/disk_copy.h"
#include "proxy/mirror/feed.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/mirror/revision_check.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class Keeper {
 public:
  static constexpr uint64_t kLookMs = 1000;  // one may be made at each look
  static constexpr uint64_t kLooksToFade = 10;
  static constexpr double kReads = 100;
  static constexpr double kWatchers = 2.5;
  static constexpr size_t kMaxByUse = 32;
  static constexpr size_t kMaxKeys = 2;  // of one directory; then it is the directory
  static constexpr uint64_t kRestMs = 300'000;
  // An event costs a member about so much less than a read.
  static constexpr double kChangesPerRead = 10;
  static constexpr uint64_t kJudgeMs = 10'000;  // what it is used for shows only after a while

  // All outlive it. `copies` may be null: nothing on disk.
  Keeper(Mirrors& mirrors, upstream::Upstream& upstream, const Metrics& metrics,
         CopyDirectory* copies);

  // An item for each mirror, and for what passes through though it is read often.
  void tell(debug::Part& part) const;

 private:
  struct Kept {
    std::shared_ptr<Mirror> mirror;
    std::unique_ptr<Feed> feed;
    std::unique_ptr<DiskCopy> copy;  // may be null
    uint64_t made_ms = 0;
    uint64_t used_ms = 0;
    uint64_t seen_reads = 0;
    uint64_t seen_changes = 0;
    double reads = 0;  // a second, of late
    double changes = 0;
  };
  struct Resting {
    Extent extent;
    std::string_view reason;
    uint64_t until_ms;
  };

  Kept& keep(std::shared_ptr<Mirror> mirror);
  void look();
  void observe(Kept& kept);
  std::string_view reason_to_drop(const Kept& kept) const;  // "": none
  void make_room_for_dns();
  void make_room();
  void make_one();
  std::optional<Extent> choose(const Census::Candidate& candidate) const;
  bool may_make(const Extent& extent) const;
  void drop(size_t at, std::string_view reason);

  Mirrors& mirrors_;
  upstream::Upstream& upstream_;
  env::Executor& executor_;
  const Metrics& metrics_;
  RevisionCheck revisions_;
  std::vector<Kept> kept_;  // first those of the configuration
  std::vector<Resting> resting_;
  uint64_t looks_ = 0;
  uint64_t old_until_ms_ = 0;
  env::Timer timer_;
};

}  // namespace gatehouse::mirror
