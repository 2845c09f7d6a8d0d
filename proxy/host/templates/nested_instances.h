// Instances that are registered more than one level below a service. "db/admin/x" belongs to
// admin.db, so {{#services.db}} omits it and {{#services.db/*}} includes it.
//
// Any thread.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "proxy/host/templates/input.h"

namespace gatehouse::templates {

inline constexpr std::string_view kWithNested = "/*";

// The records at every level below a service, by their relative paths.
Input::Values records_below(const Input& input, const std::string& service);

// The services with nested instances that a template omits. `used` has the names that the template
// looked up, without tags: "services", "services.db" and the like.
std::set<std::string> services_with_omissions(const Input& input,
                                              const std::set<std::string>& used);

// The warning for one of them.
std::string describe_omission(const std::string& service);

}  // namespace gatehouse::templates
