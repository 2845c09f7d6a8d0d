// The options and feature gates of etcd that the member accepts but does not implement.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "member/options/feature_gates.h"

namespace gatehouse::member {

struct NotEffective {
  std::string_view option;  // its name in etcd 3.7
  std::string_view because;
  bool partly = false;  // it has some effect
};
std::span<const NotEffective> not_yet_effective();

// Appends a line for the log about each such option or feature gate that differs from its default.
class OptionValues;
void find_not_effective(const config::Schema& schema, const OptionValues& values,
                        const FeatureGates& gates, std::vector<std::string>* lines);

}  // namespace gatehouse::member
