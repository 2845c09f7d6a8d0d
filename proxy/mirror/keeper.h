// Keeper: decides which ranges are mirrored. It feeds the configured mirrors, and makes automatic
// ones from what clients ask of the members (demand.h).
//
// An automatic mirror is dropped for one of these reasons:
//
//   idle         for MirrorsOptions::idle_ms, nobody has watched it or read a fair part of it
//   large        it exceeds Mirrors::room_for(), or the bytes that its candidate allows
//   hot          it has cost the members kSmallBytes more than it has saved them
//   denied       neither the proxy nor a lender may read all of it
//   credentials  it has stopped for lack of a loan, or authentication was disabled
//   history      its watch cannot resume, because the revision has been compacted
//   room         there are too many, or they are too large together, and it is the least used
//   old          members before 3.4.31 and 3.5.13 do not report progress reliably, which all but
//                linearizable reads need; or the endpoint is etcd's gRPC proxy
//
// After large, hot, denied and room, the range is forwarded for kRestMs.
//
// Thread: the upstream's loop. Destroy before the upstream.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "proxy/mirror/disk_copy.h"
#include "proxy/mirror/feed.h"
#include "proxy/mirror/metrics.h"
#include "proxy/mirror/mirror.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class Keeper {
 public:
  static constexpr uint64_t kLookMs = 1000;
  static constexpr size_t kMaxAutomatic = 256;
  static constexpr size_t kReservedForBusy = 32;  // of those; a repetition evicts nothing
  static constexpr size_t kMaxLoading = 16;
  static constexpr size_t kMaxKeysApart = 64;  // of one directory
  static constexpr uint64_t kRestMs = 300'000;

  // All outlive it. `copies` may be null: nothing on disk.
  Keeper(Mirrors& mirrors, upstream::Upstream& upstream, const Metrics& metrics,
         CopyDirectory* copies);
  ~Keeper();

  // An item for each mirror, and for what passes through though it is read often.
  void describe(debug::Part& part) const;

 private:
  struct Kept {
    std::shared_ptr<Mirror> mirror;
    std::unique_ptr<Feed> feed;
    std::unique_ptr<DiskCopy> copy;  // may be null
    bool busy = false;  // it was made from the census
    bool for_linearizable = false;
    uint64_t used_ms = 0;
    uint64_t saved_when_used = 0;
    uint64_t seen_reads = 0;
    uint64_t seen_changes = 0;
    int64_t written_off = 0;  // savings that no longer count
    double reads = 0;  // a second, of late
    double changes = 0;

    // The bytes that it has saved the members, less those that it has cost them since its list.
    int64_t balance() const;
  };
  struct Resting {
    Extent extent;
    Forwarded reason;
    size_t max_list_bytes;  // that were not enough
    bool busy;
    uint64_t until_ms;
  };

  Kept& keep(std::shared_ptr<Mirror> mirror, size_t max_list_bytes = SIZE_MAX);
  void look();
  void review();
  void observe(Kept& kept);
  std::string_view reason_to_drop(const Kept& kept) const;  // "": none
  void make_room_for_internal();
  void make_room();
  // Returns false if the candidate has to be considered again, after a mirror has loaded.
  bool settle(const Demand::Candidate& candidate);
  bool has_place(const Demand::Candidate& candidate) const;
  const Mirror* mirror_of(const Demand::Candidate& candidate) const;
  bool rests(const Demand::Candidate& candidate) const;
  bool can_load(const Mirror& mirror, size_t max_list_bytes) const;
  size_t automatic_mirrors() const { return kept_.size() - mirrors_.options().prefixes.size(); }
  void report_obstacles();
  void drop(size_t at, std::string_view reason);

  Mirrors& mirrors_;
  upstream::Upstream& upstream_;
  env::Executor& executor_;
  const Metrics& metrics_;
  FeedContext context_;
  std::vector<Kept> kept_;  // first those of the configuration
  std::vector<Resting> resting_;
  std::vector<Demand::Candidate> candidates_;
  uint64_t old_until_ms_ = 0;
  env::Timer timer_;
  const std::shared_ptr<Wake> wake_;
};

}  // namespace gatehouse::mirror
