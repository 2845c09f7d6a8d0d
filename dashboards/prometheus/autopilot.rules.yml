# Alerts on members that run with --autopilot.
groups:
  - name: gatehouse-autopilot
    rules:
      - alert: GatehouseAutopilotBlocked
        expr: max without (instance, pod) (gatehouse_autopilot_blocked) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The autopilot cannot complete a repair.
          description: "The cluster {{ $labels.job }} needs an operator."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#autopilot'
          action: Follow the advice on a member's /ui page, or in its last "autopilot cannot act" log line.
      - alert: GatehouseAutopilotReplacementsStopped
        expr: max without (instance, pod) (gatehouse_autopilot_replacements_stopped) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Too many members have lost their data.
          description: "The autopilot of {{ $labels.job }} replaces no more members."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#autopilot'
          action: Check --data-dir and the volumes of all members, then run `gatehousectl autopilot resume`.
      - alert: GatehouseAutopilotPaused
        expr: max without (instance, pod) (gatehouse_autopilot_paused) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: The autopilot has been paused for six hours.
          description: "The cluster {{ $labels.job }} does not repair itself."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#autopilot'
          action: Run `gatehousectl autopilot resume` when the maintenance is over.
      - alert: GatehouseMemberOnStandby
        expr: gatehouse_autopilot_standby == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A member is on standby because its disk is low.
          description: "{{ $labels.instance }} takes no part in Raft."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#disk-space'
          action: Free up space or enlarge the volume. The member returns by itself.
