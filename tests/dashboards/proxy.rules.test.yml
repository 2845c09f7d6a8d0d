# promtool test rules: one scene for each alert of the proxies. What fires is listed in full: nothing else may.
rule_files:
  - ../../dashboards/prometheus/recording.rules.yml
  - ../../dashboards/prometheus/proxy.rules.yml
evaluation_interval: 1m
tests:
  - name: a proxy is away
    interval: 1m
    input_series:
      - {series: 'up{job="gatehouse-proxy",instance="p"}', values: 0+0x10}
      - {series: 'up{job="gatehouse-proxy",instance="q"}', values: 1+0x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyDown",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: none of the members is reached
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="a"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="b"}', values: 0+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyNoMember",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a route reaches none of its members, and all others do
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="a"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="b",route="r"}', values: 0+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyNoMember",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="p",route="r"}', value: 1}]

  - name: one of two members is left out
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="a"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="b"}', values: 1+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyMemberLeftOut",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p",endpoint="a"}', value: 1}]

  - name: every tenth call fails
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="p",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="OK"}', values: 0+90x20}
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="p",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="Unavailable"}', values: 0+10x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{alertname="GatehouseProxyFailedRequests",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="p",grpc_service="etcdserverpb.KV",grpc_method="Range"}'
            value: 1

  - name: every tenth REST request gets a 503
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_rest_requests_total{job="gatehouse-proxy",instance="p",path="/kv/range",code="200"}', values: 0+90x20}
      - {series: 'gatehouse_proxy_rest_requests_total{job="gatehouse-proxy",instance="p",path="/kv/range",code="503"}', values: 0+10x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyFailedRestRequests",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a client is held on one proxy, and only now and then on another
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_queue_wait_seconds_sum{job="gatehouse-proxy",instance="p"}', values: 0+6000x20}
      - {series: 'gatehouse_proxy_queue_wait_seconds_sum{job="gatehouse-proxy",instance="q"}', values: 0+5x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyHoldsClient",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a writer is refused near the quota
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_quota_refused_writes_total{job="gatehouse-proxy",instance="p"}', values: 0x10 600+600x10}
      - {series: 'gatehouse_proxy_quota_refused_writes_total{job="gatehouse-proxy",instance="q"}', values: 600x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyRefusesWriter",alertstate="firing",severity="critical",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: the retry budget is spent
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_retries_refused_total{job="gatehouse-proxy",instance="p"}', values: 0+2x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyRetryBudgetSpent",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a member takes a second to answer
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",instance="p",endpoint="a",le="0.8192"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",instance="p",endpoint="a",le="1.6384"}', values: 0+100x20}
      - {series: 'gatehouse_proxy_upstream_request_duration_seconds_bucket{job="gatehouse-proxy",instance="p",endpoint="a",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyMemberSlow",alertstate="firing",severity="warning",job="gatehouse-proxy",endpoint="a"}', value: 1}]

  - name: a client tries with the wrong certificate, every other second
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_client_handshake_failures_total{job="gatehouse-proxy",instance="p"}', values: 0+30x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyHandshakesFail",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: 1000 of 1024 descriptors are open
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="gatehouse-proxy",instance="p"}', values: 1000+0x20}
      - {series: 'process_max_fds{job="gatehouse-proxy",instance="p"}', values: 1024+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyDescriptorsLow",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a mirror does not serve
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="p",endpoint="a"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="p",prefix="/a/"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="p",prefix="/b/"}', values: 1+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyMirrorNotServing",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p",prefix="/a/"}', value: 1}]

  - name: mirrors are listed again and again
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_cache_reloads_total{job="gatehouse-proxy",instance="p"}', values: 3+0x30 4+1x30}
      - {series: 'gatehouse_proxy_cache_reloads_total{job="gatehouse-proxy",instance="just started"}', values: _x50 0+1x9}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 58m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyMirrorReloads",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a watch has lost an event
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_cache_lost_events_total{job="gatehouse-proxy",instance="p"}', values: 0+0x10 1+0x10}
      - {series: 'gatehouse_proxy_cache_lost_events_total{job="gatehouse-proxy",instance="long ago"}', values: 1+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseProxyWatchLostEvent",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p"}', value: 1}]

  - name: a service fails its checks, another one passes them, a third is drained
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="web",service_instance="web1"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="db",service_instance="web1"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="old",service_instance="web1"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="web",service_instance="web1"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="db",service_instance="web1"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="old",service_instance="web1"}', values: 1+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseServiceUnhealthy",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p",service="web",service_instance="web1"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseServiceDown",alertstate="firing",severity="critical",job="gatehouse-proxy",service="web"}', value: 1}
  - name: two proxies report a lost host, which had the only instance of db
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="p",lost_host="h"}', values: 2+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="p",service="db"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="q",lost_host="h"}', values: 2+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="q",service="db"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="q",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="web",service_instance="p"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="web",service_instance="p"}', values: 0+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="GatehouseHostLost",alertstate="firing",severity="warning",job="gatehouse-proxy",lost_host="h"}', value: 1}
          - {labels: 'ALERTS{alertname="GatehouseServiceDown",alertstate="firing",severity="critical",job="gatehouse-proxy",service="db"}', value: 1}
  - name: the reload of a file fails
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="p",file="/a"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="p",file="/b"}', values: 1+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseTemplateOutOfDate",alertstate="firing",severity="warning",job="gatehouse-proxy",instance="p",file="/a"}', value: 1}]
