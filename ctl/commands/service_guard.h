// The guard of service drain --min-healthy, for a proxy that cannot apply its own
// (proxy/host/drain_guard.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ctl/commands/service_support.h"

namespace gatehouse::ctl {

class DrainGuard {
 public:
  // `proxy` is connected, and outlives it.
  DrainGuard(LocalProxy& proxy, uint64_t min_healthy) : proxy_(proxy), min_healthy_(min_healthy) {}

  // Before the drain of these items of LocalProxy::list(). Instances that are not in DNS need no
  // guard, so a broken one can always be replaced.
  Exit start(const std::vector<JsonValue>& instances);
  // Again after it, because another host may have passed its guard at the same moment.
  Exit check();
  // Whether a drain that does not pass check() must be undone.
  bool active() const { return !guarded_.empty(); }

 private:
  // Sets `listed` if the cluster's list has one of the guarded instances.
  Exit count(bool& listed);

  LocalProxy& proxy_;
  const uint64_t min_healthy_;
  std::vector<JsonValue> guarded_;
};

}  // namespace gatehouse::ctl
