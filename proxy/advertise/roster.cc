#include "proxy/advertise/roster.h"

#include <utility>

#include "proxy/advertise/record.h"

namespace gatehouse::advertise {

void Roster::set(const std::map<std::string, std::string>& records) {
  std::vector<std::string> addresses;
  for (const auto& [key, record] : records) {
    if (auto address = record_address(record)) addresses.push_back(*std::move(address));
  }
  const MutexLock lock(mutex_);
  addresses_ = std::move(addresses);
}

std::vector<std::string> Roster::get() const {
  const MutexLock lock(mutex_);
  return addresses_;
}

}  // namespace gatehouse::advertise
