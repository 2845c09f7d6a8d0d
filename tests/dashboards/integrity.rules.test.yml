rule_files:
  - ../../dashboards/prometheus/integrity.rules.yml
evaluation_interval: 1m
tests:
  - name: one member finds damage
    interval: 1m
    input_series:
      - {series: 'gatehouse_database_damaged{job="a",instance="1"}', values: 0 1}
      - {series: 'gatehouse_database_damaged{job="a",instance="2"}', values: 0 0}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseDatabaseDamaged",alertstate="firing",severity="critical",job="a",instance="1"}', value: 1}
