# promtool test rules: the alerts on the continuous backup. Every firing alert is listed.
rule_files:
  - ../../dashboards/prometheus/backup.rules.yml
evaluation_interval: 1m
tests:
  - name: a member without a backup does not hide a stale one, and one recent backup is enough
    interval: 1m
    input_series:
      - {series: 'gatehouse_backup_enabled{job="stale",instance="a"}', values: 1+0x10}
      - {series: 'gatehouse_backup_age_seconds{job="stale",instance="a"}', values: 1+60x10}
      - {series: 'gatehouse_backup_enabled{job="stale",instance="b"}', values: 0+0x10}
      - {series: 'gatehouse_backup_age_seconds{job="stale",instance="b"}', values: 0+0x10}
      - {series: 'gatehouse_backup_enabled{job="recent",instance="c"}', values: 1+0x10}
      - {series: 'gatehouse_backup_age_seconds{job="recent",instance="c"}', values: 1+60x10}
      - {series: 'gatehouse_backup_enabled{job="recent",instance="d"}', values: 1+0x10}
      - {series: 'gatehouse_backup_age_seconds{job="recent",instance="d"}', values: 1+0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseBackupStale",alertstate="firing",severity="critical",job="stale"}', value: 1}]

  - name: one member keeps failing, and another failed once
    interval: 1m
    input_series:
      - {series: 'gatehouse_backup_failures_total{instance="a"}', values: 0+1x40}
      - {series: 'gatehouse_backup_failures_total{instance="b"}', values: 0+0x30 1+0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 38m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseBackupFailing",alertstate="firing",severity="warning",instance="a"}', value: 1}]

  - name: damage alerts for an hour, and a second writer only if it stays
    interval: 1m
    input_series:
      - {series: 'gatehouse_backup_damage_timestamp_seconds{job="a"}', values: 0 60+0x70}
      - {series: 'gatehouse_backup_damage_timestamp_seconds{job="b"}', values: 0+0x70}
      - {series: 'gatehouse_backup_other_writers{job="a"}', values: 1+0x5 0+0x65}
      - {series: 'gatehouse_backup_other_writers{job="b"}', values: 1+0x70}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseBackupDamaged",alertstate="firing",severity="warning",job="a"}', value: 1}]
      - expr: ALERTS{alertstate="firing"}
        eval_time: 65m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseBackupShared",alertstate="firing",severity="warning",job="b"}', value: 1}]
