# promtool test rules: one scene for each alert of a cluster. What fires is listed in full: nothing else may.
rule_files:
  - ../../dashboards/prometheus/recording.rules.yml
  - ../../dashboards/prometheus/etcd.rules.yml
evaluation_interval: 1m
tests:
  - name: one of three members is away
    interval: 1m
    input_series:
      - {series: 'up{job="etcd",instance="a"}', values: 1+0x40}
      - {series: 'up{job="etcd",instance="b"}', values: 1+0x40}
      - {series: 'up{job="etcd",instance="c"}', values: 1+0x9 0+0x30}
    promql_expr_test: &after
      # 19 minutes after the tenth, and 21.
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 29m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 31m
        exp_samples: [{labels: 'ALERTS{alertname="etcdMembersDown",alertstate="firing",severity="warning",job="etcd"}', value: 1}]
    alert_rule_test:
      - alertname: etcdMembersDown
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd}
            exp_annotations:
              summary: A member has been down for 20 minutes.
              description: 1 member(s) of etcd cannot be reached by Prometheus or by their peers.
              runbook_url: file:///usr/share/doc/gatehouse-tools/docs/alerts.md#member-down
              action: Restart the member. If its disk is lost, replace the member before another one fails.

  - name: Prometheus reaches all members, one of them is not reached by its peers
    interval: 1m
    input_series:
      - {series: 'up{job="etcd",instance="a"}', values: 1+0x40}
      - {series: 'etcd_network_peer_sent_failures_total{job="etcd",instance="a",To="3"}', values: 0+0x9 0+60x30}
      - {series: 'etcd_network_peer_sent_failures_total{job="etcd",instance="b",To="3"}', values: 0+0x9 0+60x30}
    promql_expr_test: *after

  - name: two of three members are away, another cluster is not concerned
    interval: 1m
    input_series:
      - {series: 'up{job="etcd-orders",instance="a"}', values: 1+0x15}
      - {series: 'up{job="etcd-orders",instance="b"}', values: 0+0x15}
      - {series: 'up{job="etcd-orders",instance="c"}', values: 0+0x15}
      - {series: 'up{job="etcd-kube",instance="d"}', values: 1+0x15}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples: [{labels: 'ALERTS{alertname="etcdInsufficientMembers",alertstate="firing",severity="critical",job="etcd-orders"}', value: 1}]

  - name: half of four members is no majority
    interval: 1m
    input_series:
      - {series: 'up{job="etcd",instance="a"}', values: 1+0x15}
      - {series: 'up{job="etcd",instance="b"}', values: 1+0x15}
      - {series: 'up{job="etcd",instance="c"}', values: 0+0x15}
      - {series: 'up{job="etcd",instance="d"}', values: 0+0x15}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="etcdInsufficientMembers",alertstate="firing"})', eval_time: 4m, exp_samples: [{value: 1}]}

  - name: a member without a leader
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="etcd",instance="a"}', values: 1+0x5 0+0x5}
      - {series: 'etcd_server_has_leader{job="etcd",instance="b"}', values: 1+0x10}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 7m
        exp_samples: [{labels: 'ALERTS{alertname="etcdNoLeader",alertstate="firing",severity="critical",job="etcd",instance="a"}', value: 1}]

  - name: an election every other minute
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd",instance="a"}', values: 1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9 9 10 10 11 11}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: [{labels: 'ALERTS{alertname="etcdHighNumberOfLeaderChanges",alertstate="firing",severity="warning",job="etcd"}', value: 1}]

  - name: three of a hundred puts are Unavailable, then ten
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="etcd",instance="a",grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put",grpc_code="OK"}', values: 0+97x60}
      - {series: 'grpc_server_handled_total{job="etcd",instance="a",grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put",grpc_code="Unavailable"}', values: 0+3x30 102+12x30}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="etcdHighNumberOfFailedGRPCRequests",alertstate="firing",severity="warning",job="etcd",instance="a",grpc_service="etcdserverpb.KV",grpc_method="Put"}'
            value: 1
      - expr: ALERTS{alertstate="firing"}
        eval_time: 50m
        exp_samples:
          - labels: 'ALERTS{alertname="etcdHighNumberOfFailedGRPCRequests",alertstate="firing",severity="warning",job="etcd",instance="a",grpc_service="etcdserverpb.KV",grpc_method="Put"}'
            value: 1
          - labels: 'ALERTS{alertname="etcdHighNumberOfFailedGRPCRequests",alertstate="firing",severity="critical",job="etcd",instance="a",grpc_service="etcdserverpb.KV",grpc_method="Put"}'
            value: 1

  - name: reads take between a quarter and half a second
    interval: 1m
    input_series:
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range",le="0.25"}', values: 0+0x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range",le="0.5"}', values: 0+100x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{alertname="etcdGRPCRequestsSlow",alertstate="firing",severity="critical",job="etcd",instance="a",grpc_service="etcdserverpb.KV",grpc_method="Range"}'
            value: 1

  - name: a peer a quarter of a second away
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd",instance="a",To="2",le="0.2048"}', values: 0+0x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd",instance="a",To="2",le="0.4096"}', values: 0+15x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd",instance="a",To="2",le="+Inf"}', values: 0+15x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="etcdMemberCommunicationSlow",alertstate="firing",severity="warning",job="etcd",instance="a",To="2"}', value: 1}]

  - name: ten proposals a second fail
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_failed_total{job="etcd",instance="a"}', values: 0+600x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples: [{labels: 'ALERTS{alertname="etcdHighNumberOfFailedProposals",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}]

  - name: fsyncs of 0.5 to 1 s, then of 2 to 4
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="a",le="0.512"}', values: 0+0x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="a",le="1.024"}', values: 0+60x30 1800+0x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="a",le="2.048"}', values: 0+60x30 1800+0x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="a",le="4.096"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="a",le="+Inf"}', values: 0+60x60}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 50m
        exp_samples:
          - labels: 'ALERTS{alertname="etcdHighFsyncDurations",alertstate="firing",severity="warning",job="etcd",instance="a"}'
            value: 1
          - labels: 'ALERTS{alertname="etcdHighFsyncDurations",alertstate="firing",severity="critical",job="etcd",instance="a"}'
            value: 1

  - name: commits of 0.26 to 0.5 s
    interval: 1m
    input_series:
      - {series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="etcd",instance="a",le="0.256"}', values: 0+0x20}
      - {series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="etcd",instance="a",le="0.512"}', values: 0+60x20}
      - {series: 'etcd_disk_backend_commit_duration_seconds_bucket{job="etcd",instance="a",le="+Inf"}', values: 0+60x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="etcdHighCommitDurations",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}]

  - name: 96 % of the quota, not growing
    interval: 1m
    input_series:
      - {series: 'etcd_server_quota_backend_bytes{job="etcd",instance="a"}', values: 1000+0x20}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd",instance="a"}', values: 960+0x20}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="a"}', values: 900+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="etcdDatabaseQuotaLowSpace",alertstate="firing",severity="critical",job="etcd",instance="a"}', value: 1}]

  - name: half of the quota, full in three hours
    interval: 1m
    input_series:
      - {series: 'etcd_server_quota_backend_bytes{job="etcd",instance="a"}', values: 2147483648+0x120}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd",instance="a"}', values: 400000000+6000000x120}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2h
        exp_samples: [{labels: 'ALERTS{alertname="etcdExcessiveDatabaseGrowth",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}]

  - name: after a quiet hour, the quota fills within ten minutes
    interval: 1m
    input_series:
      - {series: 'etcd_server_quota_backend_bytes{job="etcd",instance="a"}', values: 2147483648+0x70}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd",instance="a"}', values: 100000000x59 100000000+200000000x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 63m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseDatabaseFillingFast",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}]

  - name: a quarter of a large file is in use
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd",instance="a"}', values: 800000000+0x20}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="a"}', values: 200000000+0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="etcdDatabaseHighFragmentationRatio",alertstate="firing",severity="warning",job="etcd",instance="a"}', value: 1}]

  - name: calls that are slow by design
    interval: 1m
    input_series:
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Lock",le="0.25"}', values: 0+0x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Lock",le="+Inf"}', values: 0+100x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Campaign",le="0.25"}', values: 0+0x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Campaign",le="+Inf"}', values: 0+100x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Authenticate",le="0.25"}', values: 0+0x20}
      - {series: 'grpc_server_handling_seconds_bucket{job="etcd",instance="a",grpc_type="unary",grpc_method="Authenticate",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 15m, exp_samples: []}

  - name: authentication is disabled in one cluster, was never enabled in another, and has not reached a new member of a third
    interval: 1m
    input_series:
      - {series: 'gatehouse_auth_enabled{job="etcd",instance="a"}', values: 1 1 0+0x20}
      - {series: 'gatehouse_auth_enabled{job="etcd-open",instance="a"}', values: 0+0x20}
      - {series: 'gatehouse_auth_enabled{job="etcd-growing",instance="a"}', values: 1+0x20}
      - {series: 'gatehouse_auth_enabled{job="etcd-growing",instance="b"}', values: 0+0x20}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 15m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseAuthenticationDisabled",alertstate="firing",severity="critical",job="etcd"}', value: 1}]

  - name: audit lines are dropped once
    interval: 1m
    input_series:
      - {series: 'gatehouse_audit_dropped_lines_total{instance="a"}', values: 0 0 3+0x20}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="GatehouseAuditLinesDropped",alertstate="firing",severity="warning",instance="a"}', value: 1}]
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
