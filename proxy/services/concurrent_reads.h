// ConcurrentReads: whether a linearizable read is one of enough to share a revision probe
// (mirror/reader.h). Otherwise an automatic mirror saves the members nothing, and it is forwarded.
//
// A probe can cost two messages and two round trips: if other keys have been written, the mirror
// needs a progress notification to reach the revision. So the reads of distant members share probes
// only while the cluster's revision stands still. A read that the mirror keeps waiting is forwarded
// after all, and so are new ones for a while.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/rpc/metadata.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::services {

class ConcurrentReads {
  struct Group;

 public:
  static constexpr size_t kMinReadsPerProbe = 4;
  static constexpr uint64_t kMaxNearMs = 1;  // of a round trip
  static constexpr uint64_t kStandstillMs = 5000;
  // A read waits for its mirror for as long as its probe took, and this much longer.
  static constexpr uint64_t kSpareMs = 4;
  static constexpr uint64_t kPausePerLostMs = 20;  // so a slow mirror costs 5 % of the time

  // Counts a read while it exists. Reads count together if they have the same credentials, which a
  // member has to check, and are either all mirrored or all not.
  class Ticket {
   public:
    Ticket(ConcurrentReads& reads, const rpc::Metadata& metadata, bool mirrored);
    ~Ticket();
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;

    bool can_share_probe() const;

   private:
    ConcurrentReads& reads_;
    Group& group_;
  };

  // `upstream` outlives it, and it outlives the tickets.
  explicit ConcurrentReads(upstream::Upstream& upstream);

  // A member has reported this revision for a linearizable read.
  void note_revision(int64_t revision);
  // A read has waited this long for its mirror in vain.
  void note_lost_time(uint64_t ms) { paused_until_ms_ = now_ms() + kPausePerLostMs * ms; }

 private:
  // Credentials with the same hash share a group, which can only cause a needless probe.
  static constexpr size_t kGroups = 1024;

  struct Group {
    size_t waiting = 0;
    // The readers of one probe are answered together, and the first to return would find nobody.
    size_t answered = 0;
    uint64_t answered_ms = 0;
  };

  Group& group_of(const rpc::Metadata& metadata, bool mirrored);
  uint64_t now_ms() const { return upstream_.executor().now_ms(); }

  upstream::Upstream& upstream_;
  std::vector<Group> groups_;
  int64_t revision_ = 0;
  uint64_t changing_until_ms_ = 0;
  uint64_t paused_until_ms_ = 0;
};

}  // namespace gatehouse::services
