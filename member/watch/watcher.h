// A watcher as its stream and its group know it.
#pragma once

#include <cstdint>

#include "etcd/watch_index.h"

namespace gatehouse::watch {

class WatchStream;

struct Watcher : etcd::IndexedWatcher {
  // First, where the base leaves room for them.
  bool fragment = false;
  bool progress_notify = false;
  bool got_events = false;  // since the last tick of the progress timer
  bool left_out = false;    // of the rest of the current pass
  bool too_old = false;     // its start was already compacted when it was created

  WatchStream* stream = nullptr;
  int64_t id = 0;
  int64_t start = 0;  // start_revision as asked for; 0: from now on
  // Sees no event below. Where the index it is in has got further, that counts.
  int64_t next = 0;
  // The revision of its last event, or the one before its start.
  int64_t last_sent = 0;

  // With its stream until the client takes more, while it is in no index (ParkedWatchers).
  Watcher* parked_before = nullptr;
  Watcher* parked_after = nullptr;
};

}  // namespace gatehouse::watch
