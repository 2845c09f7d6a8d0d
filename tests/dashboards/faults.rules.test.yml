# promtool test rules: alerts on fault gauges. Each scene also has series that must not alert.
rule_files:
  - ../../dashboards/prometheus/recording.rules.yml
  - ../../dashboards/prometheus/autopilot.rules.yml
  - ../../dashboards/prometheus/etcd.rules.yml
  - ../../dashboards/prometheus/integrity.rules.yml
  - ../../dashboards/prometheus/proxy.rules.yml
evaluation_interval: 1m
tests:
  - name: NOSPACE alerts once per cluster, and a disarmed alarm does not
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="a",alarm_type="NOSPACE"}', values: 1+0x11}
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="b",alarm_type="NOSPACE"}', values: 1+0x11}
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="a",alarm_type="CORRUPT"}', values: 1+0x5 0+0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseNoSpaceAlarm",alertstate="firing",severity="critical",job="etcd"}', value: 1}
  - name: CORRUPT alerts once per cluster, and a disarmed alarm does not
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="a",alarm_type="CORRUPT"}', values: 1+0x11}
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="b",alarm_type="CORRUPT"}', values: 1+0x11}
      - {series: 'etcd_debugging_server_alarms{job="etcd",instance="a",alarm_type="NOSPACE"}', values: 1+0x5 0+0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseCorruptAlarm",alertstate="firing",severity="critical",job="etcd"}', value: 1}
  - name: a stalled disk, standby and a brief stall
    interval: 1m
    input_series:
      - {series: 'gatehouse_disk_stalled{job="etcd",instance="a"}', values: 1+0x11}
      - {series: 'gatehouse_autopilot_standby{job="etcd",instance="a"}', values: 0+0x11}
      - {series: 'gatehouse_disk_stalled{job="etcd",instance="b"}', values: 1+0x11}
      - {series: 'gatehouse_autopilot_standby{job="etcd",instance="b"}', values: 1+0x11}
      - {series: 'gatehouse_disk_stalled{job="etcd",instance="c"}', values: 0+0x10 1}
      - {series: 'gatehouse_autopilot_standby{job="etcd",instance="c"}', values: 0+0x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseDiskStalled",alertstate="firing",severity="critical",job="etcd",instance="a"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseMemberOnStandby",alertstate="firing",severity="critical",job="etcd",instance="b"}', value: 1}
  - name: resources on both sides of their thresholds
    interval: 1m
    input_series:
      - {series: 'gatehouse_disk_free_bytes{job="etcd",instance="a"}', values: 2000000000+0x11}
      - {series: 'gatehouse_disk_free_bytes{job="etcd",instance="b"}', values: 3000000000+0x11}
      - {series: 'gatehouse_disk_size_bytes{job="etcd",instance="a"}', values: 1000000000000+0x11}
      - {series: 'gatehouse_disk_size_bytes{job="etcd",instance="b"}', values: 1000000000000+0x11}
      - {series: 'gatehouse_client_memory_bytes{job="etcd",instance="a"}', values: 51+0x11}
      - {series: 'gatehouse_client_memory_bytes{job="etcd",instance="b"}', values: 49+0x11}
      - {series: 'gatehouse_client_memory_max_bytes{job="etcd",instance="a"}', values: 100+0x11}
      - {series: 'gatehouse_client_memory_max_bytes{job="etcd",instance="b"}', values: 100+0x11}
      - {series: 'process_open_fds{job="etcd",instance="a"}', values: 91+0x11}
      - {series: 'process_open_fds{job="etcd",instance="b"}', values: 89+0x11}
      - {series: 'process_max_fds{job="etcd",instance="a"}', values: 100+0x11}
      - {series: 'process_max_fds{job="etcd",instance="b"}', values: 100+0x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseDiskSpaceLow",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseClientMemoryHigh",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseMemberDescriptorsLow",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}
  - name: no connection to a working peer and to a removed one
    interval: 1m
    input_series:
      - {series: 'etcd_network_active_peers{job="etcd",instance="a",Remote="2"}', values: 0+0x11}
      - {series: 'etcd_network_active_peers{job="etcd",instance="a",Remote="3"}', values: 0+0x11}
      - {series: 'etcd_server_id{job="etcd",instance="b",server_id="2"}', values: 1+0x11}
      - {series: 'etcd_server_has_leader{job="etcd",instance="b"}', values: 1+0x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehousePeerDisconnected",alertstate="firing",severity="warning",job="etcd",instance="a",Remote="2"}', value: 1}
  - name: only a healthy service that is not drained must be registered
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="denied",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="denied",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="denied"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="registered",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="registered",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="registered"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="drained",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="drained",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="drained"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="failing",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="failing",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="failing"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="both",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="both",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="both"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="restarted",service="web",service_instance="h"}', values: 1+0x11}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="restarted",service="web",service_instance="h"}', values: 0+0x11}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="restarted"}', values: 1+0x9 0 0}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseServiceNotRegistered",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="denied"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseServiceUnhealthy",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="failing",service="web",service_instance="h"}', value: 1}
  - name: a rejected declaration
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_declarations_rejected{job="gatehouse-proxy",instance="a"}', values: 2+0x11}
      - {series: 'gatehouse_proxy_declarations_rejected{job="gatehouse-proxy",instance="b"}', values: 0+0x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseDeclarationRejected",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="a"}', value: 1}
  - name: a layer-4 gateway loses a member
    interval: 1m
    input_series:
      - {series: 'gatehouse_gateway_endpoint_active{job="gateway",endpoint="a"}', values: 0+0x11}
      - {series: 'gatehouse_gateway_endpoint_active{job="gateway",endpoint="b"}', values: 1+0x11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseGatewayMemberDown",alertstate="firing",severity="warning",job="gateway",endpoint="a"}', value: 1}
  - name: keep-alive streams that end with Unavailable are errors on Gatehouse, but not on etcd
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="etcd",instance="etcd",grpc_method="LeaseKeepAlive",grpc_code="Unavailable"}', values: 0+9x11}
      - {series: 'grpc_server_handled_total{job="etcd",instance="etcd",grpc_method="Put",grpc_code="Unavailable"}', values: 0+9x11}
      - {series: 'grpc_server_handled_total{job="etcd",instance="ours",grpc_method="LeaseKeepAlive",grpc_code="Unavailable"}', values: 0+9x11}
      - {series: 'gatehouse_build_info{job="etcd",instance="ours"}', values: 1+0x11}
    promql_expr_test:
      - expr: count by (instance, grpc_method) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 11m
        exp_samples: [{labels: '{instance="etcd",grpc_method="Put"}', value: 1}, {labels: '{instance="ours",grpc_method="LeaseKeepAlive"}', value: 1}]
