// FairQueue: decides when the calls of clients are sent to the members.
//
// Each kind of call has a lane (lane.h), and large writes have their own. A lane keeps only as much
// work in flight as the members answer promptly. The rest waits here, where directories and
// connections take turns, instead of in the members, where everybody would wait behind it.
//
// Pure: time comes in with each call, and nothing is called back. One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "proxy/queue/demand.h"
#include "proxy/queue/lane.h"
#include "proxy/queue/ticket.h"

namespace gatehouse::queue {

class FairQueue {
 public:
  // While calls wait, next() must be called at least this often, and after each end().
  static constexpr uint64_t kPollMs = 50;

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
  // Of a call that has just begun to wait: many others of its directory wait too.
  static bool is_in_long_line(const Ticket& ticket);
  // A part of the call's response has arrived.
  static void on_progress(Ticket& ticket, uint64_t now_us);
  // Does nothing for a ticket that has not been entered.
  static void end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us);
  // Frees all places, because the calls in flight may never be answered.
  void free_places();

  // The time that a call spends on the link, which is no sign of load.
  void set_round_trip(uint64_t round_trip_us);
  // The delay of a trivial call at the fastest member. If it is long, lists and logins may have used
  // up the members' CPUs.
  void set_probe_delay(uint64_t delay_us);
  bool has_waiting() const;
  // Whether a call of this client is waiting for its turn.
  bool holds(std::string_view client) const;

  // One for each client and lane with waiting calls.
  std::vector<Backlog> backlogs(uint64_t now_us) const;

 private:
  // In the order of Kind, and then the large writes.
  std::array<Lane, kKindCount + 1> lanes_ = {Lane(Kind::kRead), Lane(Kind::kList),
                                             Lane(Kind::kWrite), Lane(Kind::kLogin),
                                             Lane(Kind::kWrite, Lane::Size::kLarge)};
};

}  // namespace gatehouse::queue
