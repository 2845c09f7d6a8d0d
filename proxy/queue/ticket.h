// Ticket: a call's part of the FairQueue.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>

#include "proxy/queue/demand.h"
#include "proxy/queue/window.h"

namespace gatehouse::queue {

class Group;

// It must be passed to FairQueue::end() before it is destroyed.
class Ticket {
 public:
  Ticket() = default;
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  bool entered() const { return state_ != State::kOutside; }
  // It has been entered, and may not be sent yet.
  bool waiting() const { return state_ == State::kWaiting || state_ == State::kTooLate; }
  Kind kind() const { return kind_; }
  uint64_t entered_us() const { return entered_us_; }
  // Of a call that may be sent: it is large or one of many, so small calls should not share its
  // connection.
  bool bulk() const { return bulk_; }

 private:
  friend class FairQueue;
  friend class Group;
  friend class Turns;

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
    bool had_turn = false;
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

// The waiting calls of one client in one group.
struct Backlog {
  std::string_view client;  // valid until the queue changes
  Kind kind;
  size_t calls;
  uint64_t longest_wait_us;
};

}  // namespace gatehouse::queue
