// What a server session reports about exchanges that hold memory while they wait for their client,
// so that its driver can cancel them (httpio/slow_clients.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "common/base/status.h"

namespace gatehouse::http {

// What ServerStream::unsent() returns once a response has overflowed, so that its handler pauses.
inline constexpr size_t kUnsentAfterOverflow = SIZE_MAX / 2;

// How far the client's host has acknowledged the session's output, in bytes from its start.
struct Delivery {
  uint64_t before = 0;  // at the previous report
  uint64_t now = 0;
  uint64_t elapsed_ms = 0;

  // Output before `offset` has arrived since the previous report.
  bool advanced_toward(uint64_t offset) const { return now > before && before < offset; }
};

class CancelableExchange {
 public:
  // Drops what is queued, destroys the handler and fails the exchange visibly.
  virtual void cancel_exchange(const Status& why) = 0;

 protected:
  ~CancelableExchange() = default;
};

// Valid until the session is next fed, asked for output or ended.
struct Backlog {
  CancelableExchange* exchange = nullptr;
  std::string_view target;  // of the request
  size_t bytes = 0;         // of the queued response and the incomplete request
  uint64_t idle_ms = 0;     // since the client last made progress
  bool producing = false;   // the handler has more of the response to send
  bool overflowed = false;  // the response was dropped for lack of memory; must be canceled
};

class BacklogReporter {
 public:
  // From now on, a large request or response fails if client memory has no room for it. The driver
  // must then call report_backlogs() regularly while may_have_backlog().
  virtual void enforce_client_memory() = 0;
  virtual bool may_have_backlog() const = 0;
  virtual void report_backlogs(const Delivery& delivery, std::vector<Backlog>& out) = 0;

 protected:
  ~BacklogReporter() = default;
};

}  // namespace gatehouse::http
