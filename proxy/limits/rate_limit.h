// RateLimit: the request rate of one IP address, whose applications share it.
//
// A request passes at once, and is paid for later. Unpaid requests take turns at the allowed rate, as
// waiting calls do in the queue (queue/turns.h), with the method in place of the directory. A request
// is refused if its turn would come in more than a second, so the heaviest sender is refused first.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstdint>
#include <list>
#include <string_view>

#include "proxy/queue/turns.h"

namespace gatehouse::limits {

class RateLimit {
 public:
  struct Request {
    std::string_view connection;
    std::string_view method;
  };

  // `per_second` is not 0, and the same in every call.
  bool admit(const Request& request, uint32_t per_second, uint64_t now_us);
  // Past requests no longer have any effect.
  bool at_rest(uint64_t now_us) const {
    return paid_until_ns_ + unpaid_.size() * interval_ns_ <= now_us * 1000;
  }

 private:
  struct Unpaid : queue::Ticket {
    using Ticket::Ticket;
    std::list<Unpaid>::iterator entry;
  };

  void pay(uint64_t now_us);

  std::list<Unpaid> unpaid_;
  queue::Turns turns_;
  uint64_t interval_ns_ = 0;
  uint64_t paid_until_ns_ = 0;
};

}  // namespace gatehouse::limits
