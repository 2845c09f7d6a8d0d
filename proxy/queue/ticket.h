// Ticket: a call's part of the FairQueue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string_view>

#include "proxy/queue/demand.h"

namespace gatehouse::queue {

class Lane;

// What a call in flight counts for. It outlasts a call that is abandoned.
struct Place {
  size_t connection = 0;  // a hash
  size_t directory = 0;
  uint32_t weight = 0;
  bool light = false;
  bool spare = false;      // it is beyond the limit
  uint64_t active_us = 0;  // when the call was sent or last made progress
};

// It must be passed to FairQueue::end() before it is destroyed.
class Ticket {
 public:
  Ticket() = default;
  // For a Turns that is used without a FairQueue.
  explicit Ticket(const Place& place) : place_(place) {}
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  bool entered() const { return state_ != State::kOutside; }
  // It has been entered, and may not be sent yet.
  bool waiting() const { return state_ == State::kWaiting; }
  Kind kind() const { return kind_; }
  uint64_t entered_us() const { return entered_us_; }

  // These two describe a call that may be sent. A light call may exceed limits; see lane.h.
  bool light() const { return place_.light; }
  // It is large or one of many, so small calls should not share its connection to the member.
  bool bulk() const { return bulk_; }

 private:
  friend class FairQueue;
  friend class Lane;
  friend class Turns;

  enum class State : uint8_t {
    kOutside,
    kWaiting,
    kPlaced,
    kUnplaced,  // it has been sent, but no longer counts
  };

  State state_ = State::kOutside;
  Kind kind_ = Kind::kRead;
  bool bulk_ = false;
  bool in_burst_ = false;  // it was sent while more than the minimum was in flight
  Place place_;
  Lane* lane_ = nullptr;
  std::string_view client_;
  std::list<Ticket*>::iterator entry_;  // among its connection's waiting calls, or the placed ones
  uint64_t deadline_us_ = 0;
  uint64_t entered_us_ = 0;
  uint64_t sent_us_ = 0;
  uint64_t sequence_ = 0;
};

enum class Ending : uint8_t {
  kAnswered,   // by a member
  kFailed,     // the same, with an error. The member may have skipped most of the work
  kAbandoned,  // its client has left or its deadline has passed
  kOther,      // it says nothing about the members' load
};

// The waiting calls of one connection in one lane.
struct Backlog {
  std::string_view client;  // valid until the queue changes
  Kind kind;
  size_t calls;
  uint64_t longest_wait_us;
};

}  // namespace gatehouse::queue
