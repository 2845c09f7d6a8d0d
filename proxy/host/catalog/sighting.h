// Sighting: the cluster and revision at which a prefix last had keys. It distinguishes a prefix
// whose keys were deleted from one that is empty because the cluster has lost its data.
//
// The sightings of a rendered file are saved next to it in .FILE.origin, one line for each prefix:
//
//   "/config/" CLUSTER-ID HISTORY-ID REVISION LOST
//
// Thread: any.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/base/status.h"

namespace gatehouse::templates {

struct Sighting {
  uint64_t cluster_id = 0;
  uint64_t history_id = 0;  // 0: unknown, as with etcd
  int64_t revision = 0;
  bool lost = false;  // the prefix has since been found empty in an unrelated history

  friend bool operator==(const Sighting&, const Sighting&) = default;
};

using Sightings = std::map<std::string, Sighting>;  // by prefix, as the members see it

std::string format_sightings(const Sightings& sightings);
// Stops at the first malformed entry.
Sightings parse_sightings(const std::string& saved);

std::string sightings_path(const std::string& destination);
// Both block on the disk. A missing or unreadable file has no sightings.
Sightings load_sightings(const std::string& destination);
Status save_sightings(const std::string& destination, const Sightings& sightings);

}  // namespace gatehouse::templates
