// The part of doctor that looks for lost hosts, and for services without a healthy instance.
#pragma once

#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/client/rpc.h"

namespace gatehouse::ctl {

// Adds nothing if there are none, or if the records cannot be read.
void check_services(Client& client, std::vector<Finding>& findings);

}  // namespace gatehouse::ctl
