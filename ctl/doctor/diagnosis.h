// Turns a survey into findings, each with its remedy. docs/reference/monitoring.md lists the
// thresholds. Pure.
#pragma once

#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/doctor/survey.h"

namespace gatehouse::ctl {

std::vector<Finding> diagnose(const Survey& survey, double now_unix_s);

// The member that reports itself as the leader of the latest term, or null.
const SurveyedMember* leader_of(const Survey& survey);

}  // namespace gatehouse::ctl
