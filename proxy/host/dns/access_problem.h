// Why authentication keeps DNS from answering, for the log and /readyz?verbose.
#pragma once

#include <string>

#include "proxy/mirror/mirror.h"

namespace gatehouse::dns {

// Empty if it does not. Any thread.
inline std::string access_problem(const mirror::Mirror& records, bool is_public) {
  const mirror::State state = records.state();
  if (state == mirror::State::kDenied) {
    return std::string("authentication requires ") + (is_public ? "" : "--dns-public and ") +
           "a --user who may read the prefix " + records.prefix();
  }
  return state == mirror::State::kGuarded && !is_public ? "authentication requires --dns-public"
                                                        : "";
}

// The same for a route's mirrors. Empty if DNS does not use them.
inline std::string access_problem(const mirror::Mirrors& mirrors) {
  const auto list = mirrors.list();
  for (const auto& each : *list) {
    if (mirrors.serves_dns(*each)) return access_problem(*each, mirrors.options().dns_public);
  }
  return "";
}

}  // namespace gatehouse::dns
