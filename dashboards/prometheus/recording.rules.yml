# What long ranges and several alerts ask again and again. Named level:metric:how.
groups:
  - name: gatehouse-recording
    rules:
      - record: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|gatehouse-member).*"}[5m])))
      - record: instance:etcd_disk_backend_commit_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*(etcd|gatehouse-member).*"}[5m])))
      - record: instance:etcd_mvcc_db_quota_used:ratio
        expr: etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|gatehouse-member).*"} / etcd_server_quota_backend_bytes{job=~".*(etcd|gatehouse-member).*"}
      - record: job:etcd_server_proposals_committed_total:rate5m
        expr: max by (job) (rate(etcd_server_proposals_committed_total{job=~".*(etcd|gatehouse-member).*"}[5m]))
      # Faults of the server, not of the caller. Whoever has had none yet counts as 0, not as unknown.
      # etcd before 3.7 counts each keep-alive stream that its client closes as Unavailable, so those are omitted.
      - record: instance_method:grpc_server_handled_faults:ratio_rate5m
        expr: >-
          sum by (job, instance, grpc_service, grpc_method) (
            rate(grpc_server_handled_total{grpc_code=~"Unknown|DeadlineExceeded|ResourceExhausted|FailedPrecondition|Internal|Unavailable|DataLoss"}[5m])
            unless (
              rate(grpc_server_handled_total{grpc_method="LeaseKeepAlive",grpc_code="Unavailable"}[5m])
              unless on (job, instance) gatehouse_build_info
            )
          )
          / sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total[5m]) > 0)
          or 0 * sum by (job, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total[5m]))
      - record: instance_route:gatehouse_proxy_upstream_healthy:sum
        expr: sum by (job, instance, route) (gatehouse_proxy_upstream_healthy)
      - record: instance:gatehouse_proxy_rest_requests_failed:ratio_rate5m
        expr: >-
          sum by (job, instance) (rate(gatehouse_proxy_rest_requests_total{code=~"5.."}[5m]))
          / sum by (job, instance) (rate(gatehouse_proxy_rest_requests_total[5m]) > 0)
          or 0 * sum by (job, instance) (rate(gatehouse_proxy_rest_requests_total[5m]))
