// Group: calls that share a window (window.h), and wait for it in turns (turns.h).
//
// A call keeps its place until a member has answered it. If its client leaves first, the member may
// still be working on it, so the place stays taken until a later call is answered. A place is also
// freed once its call has been silent for a second or more: a stall is not overload. While the window
// is full, a client that has no call waiting may take one of two spare places.
//
// Only FairQueue uses it; see there for the contracts. Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string_view>

#include "proxy/queue/ticket.h"
#include "proxy/queue/turns.h"
#include "proxy/queue/window.h"

namespace gatehouse::queue {

struct Members {
  uint64_t round_trip_us = 0;
  uint64_t working_us = 0;  // when they were last seen to apply writes
  uint64_t probe_delay_us = 0;

  bool are_near() const { return round_trip_us < 5000; }
};

class Group {
 public:
  Group(const Members& members, Kind kind) : members_(members), kind_(kind) {}

  bool idle() const { return sent_ == 0 && abandoned_.empty() && turns_.empty(); }
  size_t calls() const { return sent_ + turns_.calls(); }
  const Turns& turns() const { return turns_; }
  // Of an idle group: it is about to serve another space, whose calls may cost something else.
  void forget_costs();

  bool enter(Ticket& ticket, uint64_t now_us);
  Ticket* next(uint64_t now_us);
  void on_progress(Ticket& ticket, uint64_t now_us);
  void end(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us);
  void free_places();

  // The client's calls that have a place, or `at_most` if there are more.
  size_t calls_of(std::string_view client, size_t at_most) const;
  // The calls with a place that have exceeded the operator's limit.
  size_t excess() const { return excess_; }
  void add_excess(Ticket& ticket);

 private:
  struct Abandoned {
    uint32_t weight;
    uint64_t active_us;
    bool spare;
  };

  static bool is_upload(const Ticket& ticket);
  // Then a silent call is probably still running, rather than stalled.
  bool may_starve_members() const;
  bool starts_small() const;
  uint64_t first_burst(const Ticket& ticket) const;
  bool should_rest(uint64_t now_us) const;
  bool is_backed_up(uint64_t now_us) const;
  bool has_room(const Ticket& ticket, uint64_t now_us) const;
  bool is_too_late(const Ticket& ticket, uint64_t now_us) const;
  bool is_bulk(const Ticket& ticket) const;
  void advance(uint64_t now_us);
  void place(Ticket& ticket, uint64_t now_us);
  void release(uint32_t weight, bool spare) { spare ? --spares_ : in_flight_ -= weight; }
  void unplace(Ticket& ticket);
  void end_sent(Ticket& ticket, Ending ending, size_t response_bytes, uint64_t now_us);
  void free_abandoned_before(uint64_t sequence);

  const Members& members_;
  const Kind kind_;
  Window window_;
  Turns turns_;
  uint32_t response_weight_ = 1;  // of the last response

  std::list<Ticket*> placed_;                // the one that has been silent the longest is first
  std::list<Ticket*> unused_entries_;        // so that sending a call allocates nothing
  std::map<uint64_t, Abandoned> abandoned_;  // by sequence
  uint64_t in_flight_ = 0;                   // the weight of both, without the spare places
  size_t spares_ = 0;
  size_t awaited_ = 0;      // placed calls, without the spare places
  uint64_t placed_us_ = 0;  // when the last of them was sent
  size_t excess_ = 0;
  size_t sent_ = 0;  // calls that have not ended, with or without a place
  uint64_t last_sequence_ = 0;
  uint64_t answered_sequence_ = 0;
  uint64_t answered_sent_us_ = 0;  // when that call was sent
  uint64_t answered_us_ = 0;
};

}  // namespace gatehouse::queue
