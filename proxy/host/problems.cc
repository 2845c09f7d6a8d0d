#include "proxy/host/problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>

namespace gatehouse::agent {

void HostProblems::set(const std::vector<std::string>& rejected,
                       const std::map<std::string, std::string>& unregistered) {
  std::set<std::string> lines;
  for (const std::string_view error : rejected) {
    // An error begins with its place. The rest may quote a secret, such as a check's header.
    const std::string_view place = error.substr(0, std::min(error.find(": "), error.find("; ")));
    lines.insert(fmt::format("declaration rejected: {}", place));
  }
  std::map<std::string_view, std::vector<std::string_view>> by_cause;
  for (const auto& [id, cause] : unregistered) by_cause[cause].push_back(id);
  for (const auto& [cause, ids] : by_cause) {
    const std::string more = ids.size() > 1 ? fmt::format(" and {} more", ids.size() - 1) : "";
    lines.insert(fmt::format("service not registered: {}{}: {}", ids.front(), more, cause));
  }
  const MutexLock lock(mutex_);
  lines_.assign(lines.begin(), lines.end());
}

std::vector<std::string> HostProblems::lines() const {
  const MutexLock lock(mutex_);
  return lines_;
}

}  // namespace gatehouse::agent
