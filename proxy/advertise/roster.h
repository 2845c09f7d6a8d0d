// Roster: the addresses of the proxies that are registered below a prefix.
//
// Thread: any.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/base/mutex.h"

namespace gatehouse::advertise {

class Roster {
 public:
  // Takes all records (record.h), by key. Invalid ones are ignored.
  void set(const std::map<std::string, std::string>& records);
  // In the order of their keys.
  std::vector<std::string> get() const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> addresses_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::advertise
