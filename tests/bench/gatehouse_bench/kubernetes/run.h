// `gatehouse-bench kubernetes`: the steps of a run, and their report.
#pragma once

#include <string>

#include "common/base/result.h"
#include "tests/bench/gatehouse_bench/options.h"
#include "tests/bench/gatehouse_bench/progress.h"

namespace gatehouse::bench::kubernetes {

// Prints a line after each step and then the result of each target. Returns the same as JSON.
Result<std::string> run(const Options& options, Progress& progress);

}  // namespace gatehouse::bench::kubernetes
