// Sighting: the cluster and revision at which a prefix last had keys. It distinguishes a prefix
// whose keys were deleted from one that is empty because the cluster has lost its data.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace gatehouse::sources {

struct Sighting {
  uint64_t cluster_id = 0;
  uint64_t history_id = 0;  // 0: unknown, as with etcd
  int64_t revision = 0;
  bool lost = false;  // the prefix has since been found empty in an unrelated history

  friend bool operator==(const Sighting&, const Sighting&) = default;
};

using Sightings = std::map<std::string, Sighting>;  // by prefix, as the members see it

}  // namespace gatehouse::sources
