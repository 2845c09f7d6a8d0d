#include "proxy/mirror/feed_events.h"

#include <utility>

namespace gatehouse::mirror {

bool EventApplier::apply(const etcd::EventView& event) {
  EntryRef entry = EntryRef::parse(event.pair);
  if (!entry) return false;
  // A watch repeats the store's last revision. No member reorders events.
  if (event.revision <= store_.revision() || event.revision < last_applied_) return true;
  ++applied_;
  last_applied_ = event.revision;
  if (on_event_) on_event_(entry->key(), event.revision);
  if (event.deleted) {
    store_.erase(event.revision, std::move(entry));
  } else {
    store_.put(event.revision, std::move(entry));
  }
  return true;
}

}  // namespace gatehouse::mirror
