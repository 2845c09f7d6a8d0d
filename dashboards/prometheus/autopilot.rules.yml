# Alerts on members that run with --autopilot.
groups:
  - name: gatehouse-autopilot
    rules:
      - alert: GatehouseAutopilotBlocked
        expr: max without (instance) (gatehouse_autopilot_blocked) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The autopilot cannot complete a repair.
          description: "The cluster {{ $labels.job }} needs an operator."
          action: Follow the advice on a member's /ui page, or in its last "autopilot cannot act" log line.
