// The small messages of a watch stream, as its client writes and reads them. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace gatehouse::etcd {

// Encoded WatchRequests.
std::string encode_cancel(int64_t watch_id);
std::string encode_progress();

struct WatchResponseHead {
  int64_t revision = 0;
  int64_t watch_id = 0;
  bool created = false;
  bool canceled = false;
  bool fragment = false;
  bool events = false;
  std::string_view cancel_reason;  // a view into the response
};
// `bytes` may end within the events; `events` is then false unless the first is complete.
WatchResponseHead parse_watch_response(std::string_view bytes);

}  // namespace gatehouse::etcd
