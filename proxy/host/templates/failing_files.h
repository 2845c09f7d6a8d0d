// The rendered files that are not current, for /readyz?verbose. Any thread.
#pragma once

#include <set>
#include <string>

#include "common/base/mutex.h"

namespace gatehouse::templates {

class FailingFiles {
 public:
  void set(const std::string& destination, bool failing) {
    const MutexLock lock(mutex_);
    if (failing) {
      destinations_.insert(destination);
    } else {
      destinations_.erase(destination);
    }
  }
  std::set<std::string> all() const {
    const MutexLock lock(mutex_);
    return destinations_;
  }

 private:
  mutable Mutex mutex_;
  std::set<std::string> destinations_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::templates
