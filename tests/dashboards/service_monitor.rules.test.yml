# promtool test rules: the labels of a ServiceMonitor without relabelings. deployments_test.py covers the alerts that fire sooner.
rule_files:
  - ../../dashboards/prometheus/*.rules.yml
evaluation_interval: 1m
tests:
  - name: one slow member is not averaged with a fast one
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",endpoint="metrics",exported_endpoint="a",le="0.8192"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",endpoint="metrics",exported_endpoint="a",le="+Inf"}', values: 0+1x20}
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",endpoint="metrics",exported_endpoint="b",le="0.1024"}', values: 0+1000x20}
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",endpoint="metrics",exported_endpoint="b",le="+Inf"}', values: 0+1000x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyMemberSlow",alertstate="firing",severity="warning",job="gatehouse-proxy",endpoint="a"}', value: 1}]

  - name: one of two healthy services is not registered
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="k8s",exported_service="web"}', values: 1+0x5}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="k8s",exported_service="web"}', values: 0+0x5}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="k8s",exported_service="db"}', values: 1+0x5}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="k8s",exported_service="db"}', values: 0+0x5}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="p",service="k8s"}', values: 1+0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseServiceNotRegistered",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a blocked autopilot alerts once per cluster, not once per pod
    interval: 1m
    input_series:
      - {series: 'gatehouse_autopilot_blocked{job="gatehouse-member",instance="a",pod="m-0"}', values: 1+0x5}
      - {series: 'gatehouse_autopilot_blocked{job="gatehouse-member",instance="b",pod="m-1"}', values: 1+0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseAutopilotBlocked",alertstate="firing",severity="critical",job="gatehouse-member"}', value: 1}]
