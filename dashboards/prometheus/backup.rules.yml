# Alerts on the continuous backup. A cluster is protected as long as one of its members reports a recent backup.
groups:
  - name: gatehouse-backup
    rules:
      - alert: GatehouseBackupStale
        expr: min by (job) (gatehouse_backup_age_seconds and gatehouse_backup_enabled == 1) > 60
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Recent writes are not in the backup.
          description: "The last restorable point of {{ $labels.job }} is {{ $value | humanizeDuration }} old."
          action: Look for "backup failed" in the members' logs. Check the target's availability, free space and credentials.
      - alert: GatehouseBackupFailing
        expr: increase(gatehouse_backup_failures_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A member keeps failing to write or prune the backup.
          description: "{{ $labels.instance }} had {{ $value | humanize }} failures in 15 minutes."
          action: Look for "backup failed" in this member's log. Without snapshots and pruning, the backup keeps growing.
