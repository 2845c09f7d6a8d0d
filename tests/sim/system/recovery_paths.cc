#include "tests/sim/system/recovery_paths.h"

#include <string>

namespace gatehouse::system_sim {
namespace {

// The beginnings of log messages.
constexpr std::string_view kPaths[] = {
    "repaired the write-ahead log",
    "applied snapshot",
    "transferring leadership because the local disk",
    "refusing writes",
    "finished scheduled compaction",
    "finished peer corruption check",
    "finished compaction hash check",
    "found corruption",
    "the database is damaged",
    "stopped applying the log",
    "transferring leadership because the database is damaged",
    "saved backup snapshot",
    "backup resumed",
    "backup is incomplete",
    "backup target is not responding",
    "cannot continue backup generation",
    "autopilot moved the former data aside",
    "autopilot is joining the cluster",
    "autopilot cannot act",
    "autopilot put this member on standby",
    "hashes differ; verifying checksums",
    "this member's data is from another history",
    "a source of the mirror was replaced",
    "a member's watch has lost an event",
    "avoiding an impaired member",
    "moving requests and streams away",
    "a mirror was read from disk",
    "the cluster's history differs from the mirror's",
    "the mirror's watch cannot be resumed",
};

}  // namespace

void list_recovery_paths(Kernel& kernel) {
  for (const std::string_view path : kPaths) kernel.count("path/" + std::string(path), 0);
}

void count_recovery_path(Kernel& kernel, std::string_view message,
                         std::span<const log::Field> fields) {
  if (message == "autopilot action") {
    return kernel.count("path/autopilot action: " + std::string(fields.front().string()));
  }
  for (const std::string_view path : kPaths) {
    if (message.starts_with(path)) return kernel.count("path/" + std::string(path));
  }
}

}  // namespace gatehouse::system_sim
