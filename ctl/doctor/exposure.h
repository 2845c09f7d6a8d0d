// Whether a cluster that other hosts can reach has TLS and users.
#pragma once

#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/doctor/survey.h"

namespace gatehouse::ctl {

// Only a shared CA is reported if all URLs are local. Never a problem: a firewall may protect the
// cluster, and scripts take doctor's exit code for its health.
std::vector<Finding> diagnose_exposure(const Survey& survey);

}  // namespace gatehouse::ctl
