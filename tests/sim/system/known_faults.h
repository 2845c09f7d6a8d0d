// Known faults: incidents that the product does not handle yet. Each checks the correct outcome,
// and `gatehouse-sim --known-faults` requires that it still fails with its report. Random seeds do
// not choose them.
#pragma once

#include <span>
#include <string_view>

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

struct KnownFault {
  const char* name;
  std::string_view report;  // part of the expected failure
  void (*run)(Deployment&);
  Deployment::Options options;
};

std::span<const KnownFault> known_faults();

}  // namespace gatehouse::system_sim
