// Who may still use the account of connections, open requests and watchers (StandingHold).
//
// Nothing in that account is given back by waiting, so it must never be filled by one kind of
// excess. Each kind stops at a mark of its own, and the room above it is left to the others.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/client_memory.h"
#include "common/base/status.h"

namespace gatehouse::client_memory {

// In sixteenths of the maximum.
enum class Mark : uint8_t {
  kWideWindows = 4,  // they only make a stream faster
  kSpareStreams = 8,
  kManyWatches = 10,
  kConnections = 11,  // leaves room for a watch on each, and a sixteenth for temporary ones
  kManyCalls = 14,
  kMaximum = 16,
};

// Whether `bytes` more would keep the account at or below `mark`.
bool fits_below(Mark mark, size_t bytes = 0);

struct NewRequest {
  bool watch = false;
  bool on_temporary_connection = false;
  size_t open_requests = 0;  // others on its connection
};
// The mark above which it is refused. None: it is always admitted.
std::optional<Mark> mark_for(const NewRequest& request);
// The same for a new watcher of `bytes`, on a stream that has `watchers` already.
Mark mark_for_watcher(size_t bytes, size_t watchers);

// The error for a request or connection that does not fit.
Status standing_refusal();

}  // namespace gatehouse::client_memory
