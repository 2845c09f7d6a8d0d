// Condition: something about a member's data that needs an operator (docs/recovery.md). The log,
// /readyz, errors, the metric and `doctor` all show this one value.
//
//   message Condition { string cause = 1; bool stops_member = 2; string description = 3;
//                       repeated string remedies = 4; }
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::etcd {

// The cause of a member that has founded its cluster a second time, and has stopped for that.
inline constexpr std::string_view kSecondFounding = "second_founding";

struct Condition {
  std::string cause;          // a fixed name, such as "unconfirmed_copy"
  bool stops_member = false;  // otherwise it is a warning
  std::string description;
  std::vector<std::string> remedies;  // sentences; the least destructive first

  // The description and the remedies on one line.
  std::string text() const;

  friend bool operator==(const Condition&, const Condition&) = default;
};

// Adds them to an encoded StatusResponse, as field 1001.
void append_status_conditions(std::string& response, const std::vector<Condition>& conditions);
std::vector<Condition> conditions_of_status(std::string_view response);

}  // namespace gatehouse::etcd
