// Whether the members have loaded the same CAs and revocation lists.
#pragma once

#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/doctor/survey.h"

namespace gatehouse::ctl {

// Compares the members that report a CA in their metrics. Empty if there are fewer than two.
std::vector<Finding> diagnose_trust(const Survey& survey);

}  // namespace gatehouse::ctl
