# promtool test rules: application hosts, with the labels of /cluster/hosts. count_over_time finds every alert that has fired so far.
rule_files:
  - ../../dashboards/prometheus/*.rules.yml
evaluation_interval: 1m
group_eval_order: [gatehouse-recording, gatehouse-proxy]
tests:
  - name: the only scraped instance fails, and later the four others do
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web"}', values: _ 4+0x9 0+0x9}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 10m
        exp_samples: [{labels: '{alertname="GatehouseServiceUnhealthy"}', value: 1}]
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 13m
        exp_samples: [{labels: '{alertname="GatehouseServiceUnhealthy"}', value: 1}, {labels: '{alertname="GatehouseServiceDown"}', value: 1}]

  - name: a host is lost, and the healthy instances are not scraped
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="p",lost_host="h"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 4+0x20}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples: [{labels: '{alertname="GatehouseHostLost"}', value: 1}]

  - name: a host without services is lost
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="p",lost_host="h"}', values: 0+0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="GatehouseHostLost"}', value: 1}]

  - name: instances of another service or cluster do not count
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="p",lost_host="h"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="p",service="db"}', values: 4+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy-other",instance="q",service="web"}', values: 4+0x20}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 3m
        exp_samples: [{labels: '{alertname="GatehouseHostLost"}', value: 1}, {labels: '{alertname="GatehouseServiceDown"}', value: 1}]

  - name: proxies of 0.3.0 export no count, so the scraped instances decide
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="p",service="web",service_instance="debian"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="p",service="web",service_instance="debian"}', values: 0+0x20}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="q",service="web",service_instance="debian"}', values: 1+0x10 0+0x9}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="q",service="web",service_instance="debian"}', values: 0+0x20}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 10m
        exp_samples: [{labels: '{alertname="GatehouseServiceUnhealthy"}', value: 1}]
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 13m
        exp_samples: [{labels: '{alertname="GatehouseServiceUnhealthy"}', value: 1}, {labels: '{alertname="GatehouseServiceDown"}', value: 1}]

  - name: one upgraded proxy counts for those of 0.3.0
    interval: 1m
    input_series:
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="p",lost_host="h"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="p",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_host_lost_instances{job="gatehouse-proxy",instance="a",host="debian",group="web",lost_host="h"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_lost_instances{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web"}', values: 1+0x20}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web"}', values: 4+0x20}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples: [{labels: '{alertname="GatehouseHostLost"}', value: 1}]

  - name: a clone joins and warms up for four minutes
    interval: 1m
    input_series:
      - {series: 'up{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: _ 0 1+0x18}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",endpoint="m"}', values: _ _ 0 1+0x17}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="a",host="debian",group="web",prefix="/skydns/"}', values: _ _ 0 1+0x17}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="a",host="debian",group="web",file="/f"}', values: _ _ 0 1+0x17}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: _ _ 0+0x3 1+0x14}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: _ _ 0+0x18}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: _ _ 0+0x4 1+0x13}
      - {series: 'gatehouse_proxy_service_cluster_instances{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web"}', values: _ _ _ 2+0x3 stale}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples: []

  - name: a host reboots, and requests fail for a few seconds
    interval: 1m
    input_series:
      - {series: 'up{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 1 1 0 0 stale 1+0x15}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",endpoint="m"}', values: 1 1 stale _ _ 0 1+0x14}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="a",host="debian",group="web",prefix="/skydns/"}', values: 1 1 stale _ _ 0 1+0x14}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="a",host="debian",group="web",file="/f"}', values: 1 1 stale _ _ 0 1+0x14}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 1 0 stale _ _ 0 1+0x14}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 0 1 stale _ _ 0+0x15}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 1 0 stale _ _ 0 1+0x14}
      - {series: 'gatehouse_proxy_cache_reloads_total{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 40 40 stale _ _ 0 2+0x14}
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="a",host="debian",group="web",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="OK"}', values: 900 960 stale _ _ 0+60x15}
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="a",host="debian",group="web",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="Unavailable"}', values: 0 0 stale _ _ 30+0x15}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples: []

  - name: requests fail for a minute after a reboot
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="a",host="debian",group="web",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="OK"}', values: 900 960 stale _ _ 0+60x15}
      - {series: 'grpc_server_handled_total{job="gatehouse-proxy",instance="a",host="debian",group="web",grpc_service="etcdserverpb.KV",grpc_method="Range",grpc_code="Unavailable"}', values: 0 0 stale _ _ 5 30+0x14}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 11m
        exp_samples: []
      - {expr: ALERTS, eval_time: 12m, exp_samples: []}

  - name: a host is drained and switched off, and another takes its address
    interval: 1m
    input_series:
      - {series: 'up{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 1+0x9 0 0 stale}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",endpoint="m"}', values: 1+0x9 stale}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="a",host="debian",group="web",prefix="/skydns/"}', values: 1+0x9 stale}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="a",host="debian",group="web",file="/f"}', values: 1+0x9 stale}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 1 1 0+0x7 stale}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 0 1+0x8 stale}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 1 0+0x8 stale}
      - {series: 'up{job="gatehouse-proxy",instance="a",host="next",group="web"}', values: _x11 1+0x9}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="a",host="next",group="web",endpoint="m"}', values: _x11 1+0x9}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="a",host="next",group="web",prefix="/skydns/"}', values: _x11 1+0x9}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="a",host="next",group="web",file="/f"}', values: _x11 1+0x9}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="next",group="web",service="web",service_instance="debian"}', values: _x11 1+0x9}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="next",group="web",service="web",service_instance="debian"}', values: _x11 0+0x9}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="a",host="next",group="web"}', values: _x11 1+0x9}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples: []

  - name: the labels do not hide the faults of one clone
    interval: 1m
    input_series:
      - {series: 'up{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 1+0x9}
      - {series: 'gatehouse_proxy_upstream_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",endpoint="m"}', values: 1+0x9}
      - {series: 'gatehouse_proxy_cache_serving{job="gatehouse-proxy",instance="a",host="debian",group="web",prefix="/skydns/"}', values: 1+0x9}
      - {series: 'gatehouse_proxy_template_current{job="gatehouse-proxy",instance="a",host="debian",group="web",file="/f"}', values: 1+0x9}
      - {series: 'gatehouse_proxy_service_healthy{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 1+0x9}
      - {series: 'gatehouse_proxy_service_drained{job="gatehouse-proxy",instance="a",host="debian",group="web",service="web",service_instance="debian"}', values: 0+0x9}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="a",host="debian",group="web"}', values: 0+0x9}
      - {series: 'gatehouse_proxy_services_registered{job="gatehouse-proxy",instance="b",host="debian",group="web"}', values: 1+0x9}
      - {series: 'up{job="gatehouse-proxy",instance="c",host="debian",group="web"}', values: 0+0x9}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GatehouseServiceNotRegistered"}', value: 1}, {labels: '{alertname="GatehouseProxyDown"}', value: 1}]
