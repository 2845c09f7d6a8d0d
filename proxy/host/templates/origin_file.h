// The sightings of a rendered file are saved next to it in .FILE.origin, one line for each prefix:
//
//   "/config/" CLUSTER-ID HISTORY-ID REVISION LOST
//
// Thread: any.
#pragma once

#include <string>

#include "common/base/status.h"
#include "proxy/host/sources/sighting.h"

namespace gatehouse::templates {

using sources::Sightings;

std::string format_sightings(const Sightings& sightings);
// Stops at the first malformed entry.
Sightings parse_sightings(const std::string& saved);

std::string sightings_path(const std::string& destination);
// Both block on the disk. A missing or unreadable file has no sightings.
Sightings load_sightings(const std::string& destination);
Status save_sightings(const std::string& destination, const Sightings& sightings);

}  // namespace gatehouse::templates
