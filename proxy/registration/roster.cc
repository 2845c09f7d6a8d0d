#include "proxy/registration/roster.h"

#include <utility>

#include "proxy/registration/record.h"

namespace gatehouse::registration {

void Addresses::set(std::vector<std::string> addresses) {
  const MutexLock lock(mutex_);
  addresses_ = std::move(addresses);
}

std::vector<std::string> Addresses::get() const {
  const MutexLock lock(mutex_);
  return addresses_;
}

Roster::Roster(upstream::Upstream& upstream, const std::string& prefix, Addresses& addresses)
    : addresses_(addresses), records_(upstream, prefix + '/', [this] { on_change(); }) {}

void Roster::on_change() {
  std::vector<std::string> addresses;
  for (const auto& [name, record] : records_.values()) {
    if (auto address = record_address(record)) addresses.push_back(*std::move(address));
  }
  addresses_.set(std::move(addresses));
}

}  // namespace gatehouse::registration
