// Turns: the waiting calls of one group, and the order in which they are sent.
//
// Clients take turns. Those that have had none since they began to wait get at least half of the turns, so
// an occasional call is not held up by hundreds of connections that always have a backlog.
//
// A client's calls are sent in order, unless clients give up calls. Then the oldest would be sent
// just in time to be abandoned too, so calls that have used half of their time go last.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proxy/queue/ticket.h"

namespace gatehouse::queue {

class Turns {
 public:
  bool empty() const { return calls_ == 0; }
  size_t calls() const { return calls_; }
  size_t clients() const { return clients_.size(); }
  bool has(std::string_view client) const { return clients_.contains(client); }

  void add(Ticket& ticket);
  void remove(Ticket& ticket);
  // The oldest call of the client whose turn it is. These two require a waiting call.
  Ticket& first() { return *line().front().calls.front(); }
  // Removes the call that is to be sent now, and ends its client's turn.
  Ticket& take(uint64_t now_us);
  // The call may have been waiting, or already sent.
  void on_given_up(const Ticket& ticket, uint64_t now_us);

  void add_backlogs(std::vector<Backlog>& backlogs, uint64_t now_us) const;

 private:
  using Line = std::list<Ticket::Client>;

  Line& line();
  Ticket& choose(uint64_t now_us);
  bool is_stale(const Ticket& ticket, uint64_t now_us) const;
  void end_turn(bool served);

  Line newcomers_;
  Line regulars_;
  size_t newcomer_turns_ = 0;  // since the last turn of a regular
  std::unordered_map<std::string_view, Line::iterator> clients_;
  size_t calls_ = 0;
  uint64_t gave_up_us_ = 0;   // when a client last gave up a call
  uint64_t patience_us_ = 0;  // how long it had waited
};

}  // namespace gatehouse::queue
