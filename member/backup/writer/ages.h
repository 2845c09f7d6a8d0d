// Ages: lower bounds for how long the objects of a backup have existed, without the wall clock.
//
// A member measures them on its monotonic clock from the moment it first sees an object. Every
// manifest records the ages that its writer knew, which carries them across restarts and to other
// hosts. Time that nobody measured does not count, so an error only delays expiry.
//
// Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/mutex.h"

namespace gatehouse::backup {

class Ages {
 public:
  using Table = std::map<uint64_t, uint64_t>;  // milliseconds, by the hash of a name

  explicit Ages(std::function<uint64_t()> steady_ms) : steady_ms_(std::move(steady_ms)) {}

  // Notes that `name` exists, and returns its age in milliseconds.
  uint64_t observe(const std::string& name);
  // Observes these names and forgets all others.
  void retain(const std::vector<std::string>& names);

  Table save() const;
  // Adds the table of the manifest at `path`.
  void load(const std::string& path, const Table& table);

 private:
  int64_t now() const { return static_cast<int64_t>(steady_ms_()); }

  const std::function<uint64_t()> steady_ms_;
  mutable Mutex mutex_;
  std::map<uint64_t, int64_t> since_ms_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::backup
