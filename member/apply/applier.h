// Applier: one committed request into the state machine. Deterministic: every member does the same
// with the same entry. Layers lie over each other, each of which refuses or passes on:
//
//   corrupt   the CORRUPT alarm: nothing that reads or writes keys goes on
//   capped    the NOSPACE alarm: nothing that grows the database
//   auth      authentication is on, and the user may not
//   quota     carried out, but answered "no space" where the database is over its quota
//   backend   does it
//
// Thread: the apply thread, the backend's writer. What is done shows to readers at
// Store::publish().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "member/apply/outcome.h"
#include "member/apply/request.h"
#include "member/apply/state.h"

namespace gatehouse::apply {

class Applier {
 public:
  virtual ~Applier() = default;
  // `request` was parsed from an entry. Errors are the client's to hear.
  virtual Outcome apply(const Request& request) = 0;
};

// What the layers work on; all of it outlives them.
struct Parts : State {
  // 0: none.
  uint64_t quota_bytes = 0;
  // Checkpoints of leases outlive a restart. From the cluster version 3.6 on they always do.
  bool durable_checkpoints = true;
  // An answer that had to wait (a compaction that was to be waited for). Any thread.
  std::function<void(uint64_t id, Outcome outcome)> complete_later;
};

std::unique_ptr<Applier> make_applier(const Parts& parts);

}  // namespace gatehouse::apply
