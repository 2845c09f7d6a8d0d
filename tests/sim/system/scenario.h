// Scenario: one seed of the system simulation. A deployment starts, goes through one or more
// incidents, and must recover after each. See tests/sim/README.md.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/life.h"

namespace gatehouse::system_sim {

sim::Life run_scenario(const sim::LifeOptions& options);
// What a batch of seeds should have reached, but has not. `sum` adds up their lives.
std::optional<std::string> missing_coverage(const sim::Life& sum);

// A scenario of known_faults.h.
struct ExpectedFailure {
  const char* name;
  std::string_view report;  // part of Life::why
  std::function<sim::Life(const sim::LifeOptions&)> run;
};
std::vector<ExpectedFailure> expected_failures();

}  // namespace gatehouse::system_sim
