// ConcurrentReads: whether a linearizable read is one of enough to share a question to a member
// (mirror/read_check.h). Otherwise a small read saves the members nothing by using a mirror.
//
// A read that an automatic mirror keeps waiting is forwarded after all, and so are new ones for a while.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/rpc/metadata.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class ConcurrentReads {
  struct Group;

 public:
  static constexpr size_t kMinReadsPerProbe = 4;
  // A read costs a Gatehouse member so little that fewer would save less than the proxy spends.
  static constexpr size_t kMinReadsAtGatehouse = 16;
  static constexpr uint64_t kMaxNearMs = 1;  // of a round trip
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

    bool is_in_crowd() const;

   private:
    ConcurrentReads& reads_;
    Group& group_;
  };

  // `upstream` outlives it, and it outlives the tickets.
  explicit ConcurrentReads(upstream::Upstream& upstream);

  bool members_are_near() const { return upstream_.round_trip_ms() <= kMaxNearMs; }
  bool paused() const { return now_ms() < paused_until_ms_; }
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
  uint64_t paused_until_ms_ = 0;
};

}  // namespace gatehouse::proxy::api
