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
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#backup'
          action: Look for "backup failed" in the members' logs. Check the target's availability, free space and credentials.
      - alert: GatehouseBackupFailing
        expr: increase(gatehouse_backup_failures_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A member keeps failing to write or prune the backup.
          description: "{{ $labels.instance }} had {{ $value | humanize }} failures in 15 minutes."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#backup'
          action: Look for "backup failed" in this member's log. Without snapshots and pruning, the backup keeps growing.
      - alert: GatehouseBackupDamaged
        expr: time() - max by (job) (gatehouse_backup_damage_timestamp_seconds > 0) < 3600
        labels: {severity: warning}
        annotations:
          summary: Objects of the backup were missing or damaged.
          description: "{{ $labels.job }} found damage {{ $value | humanizeDuration }} ago. Earlier points may be lost."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#backup'
          action: Run gatehousectl backup verify. Check the mount, the bucket's lifecycle rules and who else may delete.
      - alert: GatehouseBackupShared
        expr: max by (job) (gatehouse_backup_other_writers) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Another cluster writes to the same backup target.
          description: "The target of {{ $labels.job }} has {{ $value }} other writers."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#backup'
          action: Run gatehousectl backup list, and give each cluster its own --backup-to.
