// FairQueue: decides when the calls of clients are sent to the members.
//
// Calls of the same kind and space (demand.h) form a *group* with its own window (window.h). An
// application that floods the cluster fills the windows of its groups, and waits. The others are in
// other groups, and never wait for it. Within a full group, clients take turns, and a client that has
// no call waiting may take one of two spare places. A client's calls are sent in order, unless some give
// up waiting. Then the newest go first, because they can still succeed.
//
// A call keeps its place until a member has answered it. If its client leaves first, the member may
// still be working on it, so the place stays taken until a later call is answered. A place is also
// freed once its call has been silent for a second or more: a stall is not overload.
//
// Pure: time comes in with each call, and nothing is called back. One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/queue/demand.h"
#include "proxy/queue/window.h"

namespace gatehouse::queue {

class Group;

// A call's part of the queue. It must be passed to FairQueue::end() before it is destroyed.
class Ticket {
 public:
  Ticket() = default;
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  bool entered() const { return state_ != State::kOutside; }
  // It has been entered, and may not be sent yet.
  bool waiting() const { return state_ == State::kWaiting || state_ == State::kTooLate; }
  Kind kind() const { return kind_; }
  // Of a call that may be sent: it is large or one of many, so small calls should not share its
  // connection.
  bool bulk() const { return bulk_; }
  // Of a call that has just begun to wait: many others of its group wait too.
  bool in_long_line() const;

 private:
  friend class Group;
  friend class FairQueue;

  enum class State : uint8_t {
    kOutside,
    kWaiting,
    kTooLate,  // it could not be answered before its deadline, and is never sent
    kPlaced,
    kUnplaced,  // it has been sent, but no longer counts
  };
  struct Client {
    std::string name;
    std::list<Ticket*> calls;
  };

  State state_ = State::kOutside;
  Kind kind_ = Kind::kRead;
  bool spare_ = false;
  bool bulk_ = false;
  bool excess_ = false;
  uint32_t weight_ = 0;
  Group* group_ = nullptr;
  std::string_view client_name_;
  std::list<Client>::iterator client_;  // while it waits
  std::list<Ticket*>::iterator entry_;  // in its client's calls, or in the group's placed ones
  uint64_t deadline_us_ = 0;
  uint64_t entered_us_ = 0;
  uint64_t sent_us_ = 0;
  uint64_t active_us_ = 0;  // when it was sent or last made progress
  uint64_t sequence_ = 0;
  Window::Round round_ = 0;
};

enum class Ending : uint8_t {
  kAnswered,   // by a member, with any status
  kAbandoned,  // its client has left or its deadline has passed
  kOther,      // it says nothing about the members' load
};

class FairQueue {
 public:
  // Spaces share this many groups of each kind, which bounds the state and the first burst.
  static constexpr size_t kGroupsPerKind = 16;
  // While calls wait, next() must be called at least this often, and after each end().
  static constexpr uint64_t kPollMs = 50;
  // See may_exceed().
  static constexpr size_t kMaxExcess = 4;

  FairQueue();
  ~FairQueue();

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
  bool has_waiting() const { return !backlogged_.empty(); }

  struct Backlog {
    std::string_view client;  // valid until the queue changes
    Kind kind;
    size_t calls;
    uint64_t longest_wait_us;
  };
  // One for each client and group with waiting calls.
  std::vector<Backlog> backlogs(uint64_t now_us) const;

 private:
  friend class Group;
  struct Members {
    uint64_t round_trip_us = 0;
    uint64_t working_us = 0;
  };

  std::array<std::unique_ptr<Group>, kKindCount * kGroupsPerKind> groups_;
  std::vector<Group*> backlogged_;  // includes all that have waiting calls
  Members members_;
};

}  // namespace gatehouse::queue
