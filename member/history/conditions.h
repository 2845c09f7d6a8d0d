// What a decision means to an operator: its cause, and remedies that work in that state. Pure.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "etcd/condition.h"
#include "member/history/survey.h"

namespace gatehouse::history {

// The values of etcd::Condition::cause, and of the metric's label.
inline constexpr std::array<std::string_view, 12> kCauses = {
    "lost_writes",   etcd::kSecondFounding, "superseded_copy", "abandoned",
    "standby",       "other_history",       "predates_peer",   "unconfirmed_copy",
    "files_deleted", "forced_peer",         "foreign_peer",    "leftover_force"};

struct Situation {
  const member::Options& options;
  const replica::Progress& progress;
  const Evidence& evidence;
  const membership::HistoryReport& own;
};

// The one that stops the member, if any, comes first.
std::vector<etcd::Condition> conditions_of(Row row, const Situation& situation);

// The log message for a cause; empty if another component logs it.
std::string_view headline_of(std::string_view cause);

}  // namespace gatehouse::history
