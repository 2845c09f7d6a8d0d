// LastingCalls: the calls of one loop that end only when somebody ends them: watches, keep-alives.
// A server that is to stop ends them first; their clients begin them anew elsewhere, or at the next
// process.
//
// Thread: the loop's.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "common/rpc/server.h"

namespace gatehouse::rpc {

class LastingCalls {
 public:
  LastingCalls() = default;
  ~LastingCalls();  // after all its calls
  LastingCalls(const LastingCalls&) = delete;
  LastingCalls& operator=(const LastingCalls&) = delete;

  // Tracks the calls of those current methods that `lasts` selects. The server must serve this
  // loop only.
  void watch_over(Server& server, bool (*lasts)(std::string_view path));

  // Without those that it has ended.
  size_t size() const;
  // Ends up to `count` of them with this status.
  void end_some(size_t count, const Status& why);
  // Ends them with this status, and those that begin later at once.
  void end_all(const Status& why);

 private:
  class Call;

  Call* first_ = nullptr;
  std::optional<Status> ended_;
};

}  // namespace gatehouse::rpc
