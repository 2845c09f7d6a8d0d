rule_files:
  - ../../dashboards/prometheus/integrity.rules.yml
  - ../../dashboards/prometheus/etcd.rules.yml
evaluation_interval: 1m
tests:
  - name: one member finds damage
    interval: 1m
    input_series:
      - {series: 'gatehouse_database_damaged{job="a",instance="1"}', values: 0 1}
      - {series: 'gatehouse_database_damaged{job="a",instance="2"}', values: 0 0}
    external_labels: {gatehouse_docs: "https://git.example.com/docs"}
    alert_rule_test:
      - alertname: GatehouseDatabaseDamaged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: "1"}
            exp_annotations:
              summary: A member's database does not match its checksums.
              description: The database of 1 is damaged.
              runbook_url: https://git.example.com/docs/alerts.md#database-damaged
              action: Check its disk and memory, and follow the advice of `gatehousectl doctor`. Do not restart a member that has the only copy.
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseDatabaseDamaged",alertstate="firing",severity="critical",job="a",instance="1"}', value: 1}
  - name: each cause of a conflict has one alert
    interval: 1m
    input_series:
      - {series: 'gatehouse_member_condition{job="a",instance="1",cause="lost_writes"}', values: 1 1 1}
      - {series: 'gatehouse_member_condition{job="a",instance="1",cause="abandoned"}', values: 0 0 0}
      - {series: 'gatehouse_disk_stalled{job="a",instance="1"}', values: 1 1 1}
      - {series: 'gatehouse_autopilot_standby{job="a",instance="1"}', values: 0 0 0}
      - {series: 'gatehouse_member_condition{job="a",instance="2",cause="leftover_force"}', values: 0 0 1}
      - {series: 'gatehouse_member_condition{job="a",instance="3",cause="standby"}', values: 1 1 1}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseMemberDataConflict",alertstate="firing",severity="critical",job="a",instance="1",cause="lost_writes"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseLeftoverForce",alertstate="firing",severity="warning",job="a",instance="2",cause="leftover_force"}', value: 1}
