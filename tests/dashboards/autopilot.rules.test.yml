# promtool test rules: the autopilot's alert.
rule_files:
  - ../../dashboards/prometheus/autopilot.rules.yml
evaluation_interval: 1m
tests:
  - name: one cluster stays blocked, and another is blocked briefly
    interval: 1m
    input_series:
      - {series: 'gatehouse_autopilot_blocked{job="a",instance="1"}', values: 1 1 1 1}
      - {series: 'gatehouse_autopilot_blocked{job="a",instance="2"}', values: 1 1 1 1}
      - {series: 'gatehouse_autopilot_blocked{job="b",instance="1"}', values: 0 1 0 1}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseAutopilotBlocked",alertstate="firing",severity="critical",job="a"}', value: 1}]
  - name: stopped replacements alert at once, and a pause only when it is forgotten
    interval: 1m
    input_series:
      - {series: 'gatehouse_autopilot_replacements_stopped{job="a",instance="1"}', values: 1 1 1 1 0}
      - {series: 'gatehouse_autopilot_paused{job="b",instance="1"}', values: 1+0x400}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseAutopilotReplacementsStopped",alertstate="firing",severity="critical",job="a"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 370m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseAutopilotPaused",alertstate="firing",severity="warning",job="b"}', value: 1}]
