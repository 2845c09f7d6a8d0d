// KeptRecords: adds the kept instances (proxy/host/sources/kept_instances.h) to the keys of a mirror.
//
// Thread: the host's executor.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/unique_function.h"
#include "proxy/host/sources/kept_instances.h"
#include "proxy/keys/tree.h"

namespace gatehouse::dns {

class KeptRecords {
 public:
  static constexpr uint64_t kMaxWaitMs = 500;
  static constexpr size_t kMaxWaiters = 256;

  // `on_change` is called from a later turn when merge() may have another result for the same keys.
  KeptRecords(env::Executor& executor, sources::KeptContext& host, std::function<void()> on_change);

  // Notes that a query has used these paths. Returns true if it `may_wait`, and should wait() for
  // the search of their kept instances: a program may resolve a name only once.
  bool use(const std::vector<std::string>& paths, bool may_wait);
  // Directly after use(). `ready` is called from a later turn, within kMaxWaitMs.
  void wait(UniqueFunction<void()> ready);
  // Ends every wait now.
  void wake();
  size_t waiters() const { return waiters_.size(); }
  // `live` are the mirror's current keys. The added entries have no revision.
  keys::Tree merge(const keys::Tree& live);

 private:
  struct Waiter {
    std::vector<std::string> paths;
    uint64_t until_ms;
    UniqueFunction<void()> ready;
  };

  void wake_due();

  env::Executor& executor_;
  std::vector<std::string> awaited_;  // the pending paths of the latest use()
  std::vector<Waiter> waiters_;       // the oldest first
  env::Timer timer_{executor_, [this] { wake_due(); }};
  keys::Tree live_;
  keys::Tree added_;  // reused, so that the index does not see them change
  sources::KeptInstances instances_;
};

}  // namespace gatehouse::dns
