// What the proxy answers DNS for, and from which keys.
#pragma once

#include <string>
#include <vector>

#include "proxy/host/dns/name.h"

namespace gatehouse::dns {

struct Zones {
  std::vector<Name> names;
  // Of their keys in the members' key space, without a slash at its end: "/skydns".
  std::string prefix;

  // The closest one around the name; null when it is in none.
  const Name* around(const Name& name) const {
    const Name* closest = nullptr;
    for (const Name& zone : names) {
      if (name.within(zone) && (closest == nullptr || zone.within(*closest))) closest = &zone;
    }
    return closest;
  }
};

}  // namespace gatehouse::dns
