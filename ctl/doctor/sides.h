// What doctor says when members disagree about their data, or wait for an operator. Pure.
#pragma once

#include <optional>
#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/doctor/survey.h"

namespace gatehouse::ctl {

// The conditions that members report, with their remedies. Those that stop a member come first.
std::vector<Finding> diagnose_conditions(const Survey& survey);

// Each history with its members, revisions, keys and leader. Nothing if no member keeps a history.
std::optional<Finding> diagnose_histories(const Survey& survey);

// The advice for a symptom whose cause a member has reported.
inline constexpr char kSeeCondition[] = "follow the remedy under \"data\" above";

}  // namespace gatehouse::ctl
