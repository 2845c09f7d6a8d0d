// What the command line takes and this release does not do: the one list of it.
//
// Whoever makes an option work takes its line out. A line counts when the option is given with a
// value other than its default; then either the start-up log says so, or, where a member that
// ignores it would do harm (join the wrong cluster, trust the wrong token), it does not start.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "common/config/mistakes.h"
#include "member/options/feature_gates.h"

namespace gatehouse::member {

struct NotEffective {
  std::string_view option;        // its name in 3.7
  std::string_view value_prefix;  // "": any value but the default
  enum class Then : uint8_t { kTell, kTellOfPart, kRefuse } then;
  std::string_view because;
};
std::span<const NotEffective> not_yet_effective();

// Appends "--enable-pprof: <because>" to `told` for each such option or feature gate that is set, or
// to `mistakes` if it must be refused.
class OptionValues;
void find_not_effective(const config::Schema& schema, const OptionValues& values,
                        const FeatureGates& gates, std::vector<std::string>* told,
                        config::Mistakes* mistakes);

}  // namespace gatehouse::member
