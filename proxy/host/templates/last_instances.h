// The records that each service of a template had when it last met min-instances. They stand in for
// that service while it has too few, so that the rest of the file stays current.
//
// They are saved next to the rendered file in .FILE.instances, one line for each record:
//
//   "SERVICE" "INSTANCE" "RECORD"
//
// Thread: any.
#pragma once

#include <string>

#include "common/base/status.h"
#include "proxy/host/templates/input.h"

namespace gatehouse::templates {

std::string format_last_instances(const Input::Services& services);
// Stops at the first malformed entry.
Input::Services parse_last_instances(const std::string& saved);

// Both block on the disk. A missing or unreadable file has no instances.
Input::Services load_last_instances(const std::string& destination);
Status save_last_instances(const std::string& destination, const Input::Services& services);

}  // namespace gatehouse::templates
