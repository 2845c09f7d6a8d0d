// The account of the heap that clients make this process hold: requests in flight, send and receive
// queues, sort orders, copies of responses and old mirror entries.
//
//   budget   sizes what is optional. Above it, streamed responses keep less in their queues
//   maximum  bounds the whole account. httpio::SlowClients cancels requests to stay below it
//
// There is one account per process, as there is one heap. Until configure(), it has no maximum.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "common/base/status.h"

namespace gatehouse::client_memory {

// A request or response of up to this size is not refused, unless its connection has many.
inline constexpr size_t kSmallBytes = size_t{16} * 1024;
inline constexpr size_t kMinDefaultBudgetBytes = size_t{16} << 20;
inline constexpr size_t kMaxDefaultBudgetBytes = size_t{128} << 20;

struct Bounds {
  size_t budget_bytes = kMaxDefaultBudgetBytes;
  size_t max_bytes = SIZE_MAX;
};
// For a process with `memory_bytes`. `budget_bytes` is --response-memory-bytes; 0: the default.
Bounds bounds_for(size_t memory_bytes, size_t budget_bytes);
void configure(const Bounds& bounds);

size_t budget_bytes();
size_t max_bytes();
size_t held_bytes();
bool over_budget();
// Whether `bytes` more would stay within the maximum.
bool has_room(size_t bytes);
// Large requests are refused earlier than responses, which may belong to applied writes.
bool has_room_for_requests();
// The errors for lack of room, before a request is executed and when it may have been. Both count.
Status refusal();
Status cancellation();

// For owners too small to contain a Hold.
void add(size_t bytes);
void subtract(size_t bytes);

// Keeps a number of bytes in the account.
class Hold {
 public:
  Hold() = default;
  explicit Hold(size_t bytes) { set(bytes); }
  Hold(Hold&& other) noexcept : bytes_(std::exchange(other.bytes_, 0)) {}
  Hold& operator=(Hold&& other) noexcept {
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~Hold() { set(0); }

  size_t bytes() const { return bytes_; }
  void set(size_t bytes) {
    if (bytes > bytes_) add(bytes - bytes_);
    if (bytes < bytes_) subtract(bytes_ - bytes);
    bytes_ = bytes;
  }

 private:
  size_t bytes_ = 0;
};

// Memory that lasts as long as its client wants: connections, open streams and watchers. Nothing
// can be gained by waiting for it, so it is counted apart, against a maximum of the same size.
// standing_memory.h decides who may use it.
class StandingHold {
 public:
  StandingHold() = default;
  StandingHold(const StandingHold&) = delete;
  StandingHold& operator=(const StandingHold&) = delete;
  ~StandingHold() { set(0); }

  static bool has_room(size_t bytes);
  size_t bytes() const { return bytes_; }
  void set(size_t bytes);

 private:
  size_t bytes_ = 0;
};

// For memory that only makes a response faster or smaller. Null if all such holds together would
// exceed half of the budget, or the account half of its maximum.
using OptionalHold = std::shared_ptr<const Hold>;
OptionalHold try_hold(size_t bytes);
size_t optional_bytes();

}  // namespace gatehouse::client_memory
