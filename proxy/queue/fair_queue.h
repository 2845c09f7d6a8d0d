// FairQueue: decides when the calls of clients are sent to the members.
//
// Calls of the same kind and space (demand.h) form a *group* with its own window (group.h). An
// application that floods the cluster fills the windows of its groups, and waits. The others are in
// other groups, and never wait for it.
//
// Pure: time comes in with each call, and nothing is called back. One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "proxy/queue/demand.h"
#include "proxy/queue/group.h"
#include "proxy/queue/ticket.h"

namespace gatehouse::queue {

class FairQueue {
 public:
  // This bounds the state and the first burst. While all are busy, other spaces join the lightest.
  static constexpr size_t kGroupsPerKind = 16;
  // A connection's lists and large writes get no more windows, however many spaces they are in.
  static constexpr size_t kGroupsPerClient = 2;
  // Nor does an application with countless subdirectories take all groups.
  static constexpr size_t kGroupsPerRegion = 3;
  // While calls wait, next() must be called at least this often, and after each end().
  static constexpr uint64_t kPollMs = 50;
  // See may_exceed().
  static constexpr size_t kMaxExcess = 4;

  FairQueue() = default;
  FairQueue(const FairQueue&) = delete;
  FairQueue& operator=(const FairQueue&) = delete;

  // Returns true if the call may be sent now. Otherwise it waits until next() returns it.
  // `client` names a connection, and stays valid until end(). `deadline_us` is UINT64_MAX if there is
  // none.
  bool enter(Ticket& ticket, const Demand& demand, std::string_view client, uint64_t deadline_us,
             uint64_t now_us);
  // A waiting call that may now be sent; null if there is none.
  Ticket* next(uint64_t now_us);
  // For a call that may be sent, but finds every member at the operator's `limit` of calls. Returns
  // true if it is so light that it should be sent anyway: its client has fewer than `limit` and fewer
  // than kMaxExcess other calls in flight, and its group has fewer than kMaxExcess such exceptions.
  bool may_exceed(Ticket& ticket, size_t limit);
  // Of a call that has just begun to wait: many others of its group wait too.
  static bool is_in_long_line(const Ticket& ticket);
  // A part of the call's response has arrived.
  static void on_progress(Ticket& ticket, uint64_t now_us);
  // Does nothing for a ticket that has not been entered.
  static void end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us);
  // Frees all places, because the calls in flight may never be answered.
  void free_places();

  // The time that a call spends on the link, which is no sign of load.
  void set_round_trip(uint64_t round_trip_us) { members_.round_trip_us = round_trip_us; }
  // The members have been seen to apply writes, so calls that time out are not just stalled.
  void on_members_working(uint64_t now_us) { members_.working_us = now_us; }
  // The delay of a trivial call at the fastest member. If it is long, lists and logins may have used
  // up the members' CPUs.
  void set_probe_delay(uint64_t delay_us) { members_.probe_delay_us = delay_us; }
  bool has_waiting() const { return !backlogged_.empty(); }
  // Whether a call of this client is waiting for its turn.
  bool holds(std::string_view client) const;

  // One for each client and group with waiting calls.
  std::vector<Backlog> backlogs(uint64_t now_us) const;

 private:
  struct Slot {
    size_t space;
    size_t region;
    std::unique_ptr<Group> group;
    size_t costly_client = 0;  // a hash of the last call's client; 0 if that call was small
    uint64_t used_us = 0;
  };
  using Slots = std::vector<Slot>;

  Slot& slot_for(const Demand& demand, size_t costly_client);

  std::array<Slots, kKindCount> slots_;
  std::vector<Group*> backlogged_;  // includes all that have waiting calls
  Members members_;
};

}  // namespace gatehouse::queue
