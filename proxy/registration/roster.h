// Roster: the proxies that are registered below a prefix. While members are away it keeps what it
// had.
//
// Thread: the upstream's loop; addresses() on any.
#pragma once

#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "proxy/upstream/prefix_copy.h"

namespace gatehouse::registration {

// What the roster tells other loops. Outlives it.
class Addresses {
 public:
  void set(std::vector<std::string> addresses);
  // In the order of their keys.
  std::vector<std::string> get() const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> addresses_ GUARDED_BY(mutex_);
};

class Roster {
 public:
  // Both outlive it.
  Roster(upstream::Upstream& upstream, const std::string& prefix, Addresses& addresses);

 private:
  void on_change();

  Addresses& addresses_;
  upstream::PrefixCopy records_;
};

}  // namespace gatehouse::registration
