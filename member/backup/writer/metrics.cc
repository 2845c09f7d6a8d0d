#include "member/backup/writer/metrics.h"

#include "member/backup/clock.h"

namespace gatehouse::backup {

ServiceMetrics::ServiceMetrics(metrics::Registry& registry, bool enabled)
    : revision(registry.gauge("gatehouse_backup_revision",
                              "Last revision that can be restored from the backup; 0 if none.")),
      writer(registry.gauge("gatehouse_backup_writer",
                            "Whether this member is the one that writes the backup.")),
      snapshot_time(registry.gauge("gatehouse_backup_snapshot_timestamp_seconds",
                                   "Unix time of the backup's latest snapshot; 0 if none.")),
      snapshot_failures(
          registry.gauge("gatehouse_backup_snapshot_consecutive_failures",
                         "Failed attempts at the snapshot that is due; 0 once it is saved.")),
      verified_revision(
          registry.gauge("gatehouse_backup_verified_revision",
                         "Last revision whose snapshot and log were read back intact; 0 if none.")),
      damage_time(registry.gauge("gatehouse_backup_damage_timestamp_seconds",
                                 "Unix time at which objects of the backup were last found missing "
                                 "or damaged; 0 if never.")),
      other_writers(registry.gauge("gatehouse_backup_other_writers",
                                   "Other clusters that are writing to the same backup target.")),
      failures(registry.counter("gatehouse_backup_failures_total",
                                "Failed attempts to read, write or prune the backup.")) {
  registry.gauge("gatehouse_backup_enabled", "Whether --backup-to is set.").set(enabled ? 1 : 0);
  registry.computed_gauge(
      "gatehouse_backup_age_seconds",
      "Age of the last restorable point, or the member's uptime if there is none; 0 without "
      "--backup-to.",
      [enabled, since_ms = restorable_ms, started_ms = wall_clock_ms()] {
        const uint64_t point_ms = *since_ms;
        return enabled ? static_cast<double>(
                             distance_ms(wall_clock_ms(), point_ms > 0 ? point_ms : started_ms)) /
                             1000
                       : 0;
      });
}

}  // namespace gatehouse::backup
