// Event: what a watcher of v2 is told of one revision, put together from v3's events.
//
// A write of v2 leaves a record (layout.h), which says what was done to which node; the rest of its
// revision, such as directories that had to be made, is no event of its own. Without a record a
// client of v3 wrote: each of its puts is a "set", each deletion a "delete", or an "expire" where
// the key had a lease.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/v2keys/node.h"

namespace gatehouse::v2keys {

struct Event {
  std::string action;
  Node node;
  std::optional<Node> previous;
  // What went along with a directory: who watches there is told, too.
  std::set<std::string, std::less<>> gone_below;
};

// `changes` are the events of one revision, with prev_kv.
std::vector<Event> events_of(const Layout& layout,
                             const std::vector<const mvccpb::Event*>& changes);

// Whether the path is hidden from who looks at all below `from`, which is "/" or above it: a name
// on the way begins with '_'.
bool is_hidden_below(std::string_view from, std::string_view path);

}  // namespace gatehouse::v2keys
