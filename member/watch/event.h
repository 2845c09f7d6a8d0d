// An event between the store and the frames that go to clients.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "member/mvcc/store.h"

namespace gatehouse::watch {

// As a pass hands it on. The views must outlive the pass.
struct WatchEvent {
  int64_t revision = 0;
  int64_t sub = 0;
  // It stands for the events of its range from `sub` to `last_sub`, for which the pass had no room.
  bool placeholder = false;
  int64_t last_sub = 0;
  bool deleted = false;
  bool creation = false;  // has no previous pair
  std::string_view key;
  std::string_view record;  // encoded mvccpb.KeyValue, as clients get it

  // The encoded pair before it, looked up when the first watcher wants it; empty: none.
  bool previous_known = false;
  std::string_view previous;
};

// Of a stored record.
struct RecordParts {
  std::string_view key;
  int64_t created = 0;
};
RecordParts parse_record(std::string_view record);

// What a client gets of a deletion, from the stored row.
std::string tombstone_record(std::string_view key, int64_t revision);

// The record that `key` had before `revision`, valid as long as the view. Empty if there was none,
// or if it is compacted. `scratch` only saves allocations.
Result<std::string_view> previous_record(const mvcc::View& view, std::string_view key,
                                         int64_t revision, std::vector<mvcc::Item>& scratch);

}  // namespace gatehouse::watch
