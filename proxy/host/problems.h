// HostProblems: the rejected declarations and unregistered services of this host, as lines of
// /readyz?verbose. Anyone may read those, so they quote no value of a declaration.
//
// Thread: any.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/base/mutex.h"

namespace gatehouse::agent {

class HostProblems {
 public:
  // `rejected` is Declared::rejected. `unregistered` has the cause for each service, by its id.
  // Services with the same cause share a line.
  void set(const std::vector<std::string>& rejected,
           const std::map<std::string, std::string>& unregistered);
  std::vector<std::string> lines() const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> lines_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::agent
