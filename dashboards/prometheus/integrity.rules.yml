# Alerts on members whose data is damaged, or conflicts with that of their peers.
groups:
  - name: gatehouse-integrity
    rules:
      - alert: GatehouseDatabaseDamaged
        expr: gatehouse_database_damaged == 1
        labels: {severity: critical}
        annotations:
          summary: A member's database does not match its checksums.
          description: "The database of {{ $labels.instance }} is damaged."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-damaged'
          action: Check its disk and memory, and follow the advice of `gatehousectl doctor`. Do not restart a member that has the only copy.
      - alert: GatehouseCorruptAlarm
        expr: max by (job) (etcd_debugging_server_alarms{alarm_type="CORRUPT"}) == 1
        labels: {severity: critical}
        annotations:
          summary: The CORRUPT alarm is raised.
          description: "The members of {{ $labels.job }} have different data, and writes are refused."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#alarms'
          action: Run `gatehousectl doctor`, and save a snapshot of each member before you replace one.
      - alert: GatehouseMemberDataConflict
        expr: gatehouse_member_condition{cause!~"standby|leftover_force"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A member's data needs an operator.
          description: "{{ $labels.instance }} reports {{ $labels.cause }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#conflicting-data'
          action: Run `gatehousectl doctor` with the endpoints of all members. Do not restart or wipe a member before that.
      - alert: GatehouseLeftoverForce
        expr: gatehouse_member_condition{cause="leftover_force"} == 1
        labels: {severity: warning}
        annotations:
          summary: A member still has --force-new-cluster.
          description: "{{ $labels.instance }} will refuse to restart with that flag, because its cluster has grown."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#conflicting-data'
          action: Remove the flag from its configuration, and restart it.
