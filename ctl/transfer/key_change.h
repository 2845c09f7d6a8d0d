// One past change of a key, from a cluster or a backup.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "common/base/status.h"
#include "proto/kv.pb.h"

namespace gatehouse::ctl {

struct KeyChange {
  enum Operation : uint8_t { kCreate, kUpdate, kDelete };

  const mvccpb::Event& event;  // with prev_kv if the key existed before the revision
  uint64_t time_ms = 0;        // 0: unknown
  bool recorded_late = false;  // the change may have happened before time_ms
  // NOLINTNEXTLINE(readability-redundant-member-init): an initializer list may omit it
  std::string_view user = {};  // empty: unknown, or without authentication

  int64_t revision() const { return event.kv().mod_revision(); }
  Operation operation() const {
    if (event.type() == mvccpb::Event::DELETE) return kDelete;
    return event.kv().version() == 1 ? kCreate : kUpdate;
  }
  // Whether it wrote the value and the lease that the key already had.
  bool is_rewrite() const {
    return operation() == kUpdate && event.kv().value() == event.prev_kv().value() &&
           event.kv().lease() == event.prev_kv().lease();
  }
};

// Receives changes in the order of their revisions. An error ends the listing.
using TakeChange = std::function<Status(const KeyChange&)>;

// Includes both ends. Empty if first > last.
struct RevisionSpan {
  int64_t first = 0;
  int64_t last = 0;
};

}  // namespace gatehouse::ctl
