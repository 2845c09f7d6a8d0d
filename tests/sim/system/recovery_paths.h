// Recovery paths are counted by the lines that the product logs on them, so it needs no hooks.
#pragma once

#include <span>
#include <string_view>

#include "common/log/log.h"
#include "tests/sim/system/kernel.h"

namespace gatehouse::system_sim {

// Makes paths that are never reached, or whose log line has changed, appear in the report with 0.
void list_recovery_paths(Kernel& kernel);
void count_recovery_path(Kernel& kernel, std::string_view message,
                         std::span<const log::Field> fields);

}  // namespace gatehouse::system_sim
