# promtool test rules: the alerts on TLS files. Time starts at 0, and every firing alert is listed.
rule_files:
  - ../../dashboards/prometheus/tls.rules.yml
evaluation_interval: 1m
tests:
  - name: certificates with 30 days, 10 days and an hour left
    interval: 1m
    input_series:
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="peer",kind="certificate",file="a"}', values: 2592000+0x10}
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="peer",kind="ca",file="b"}', values: 864000+0x10}
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="client",kind="ca",file="b"}', values: 864000+0x10}
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="client",kind="certificate",file="c"}', values: 3600+0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseCertificateExpiring",alertstate="firing",severity="warning",kind="ca",file="b"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseCertificateExpiring",alertstate="firing",severity="warning",kind="certificate",file="c"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseCertificateExpiring",alertstate="firing",severity="critical",kind="certificate",file="c"}', value: 1}

  - name: one CRL is overdue and one is not
    interval: 1m
    input_series:
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="peer",kind="crl",file="a"}', values: 30+0x10}
      - {series: 'gatehouse_tls_expiry_timestamp_seconds{use="client",kind="crl",file="b"}', values: 3600+0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseRevocationListStale",alertstate="firing",severity="warning",kind="crl",file="a"}', value: 1}]

  - name: a CRL stays broken, while a key pair is mismatched only during its renewal
    interval: 1m
    input_series:
      - {series: 'gatehouse_tls_last_reload_successful{use="peer",kind="crl",file="a"}', values: 0+0x10}
      - {series: 'gatehouse_tls_last_reload_successful{use="peer",kind="certificate",file="b"}', values: 1+0x7 0 1}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseTLSReloadFailed",alertstate="firing",severity="critical",kind="crl",file="a"}', value: 1}]
