# Alerts on members. Names that begin with etcd match etcd's mixin, so existing routes and silences keep working.
groups:
  - name: etcd
    rules:
      - alert: etcdMembersDown
        expr: >-
          count by (job) (up{job=~".*(etcd|gatehouse-member).*"} == 0)
          or count by (job) (sum by (job, To) (rate(etcd_network_peer_sent_failures_total{job=~".*(etcd|gatehouse-member).*"}[3m])) > 0.01)
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: A member has been down for 20 minutes.
          description: "{{ $value }} member(s) of {{ $labels.job }} cannot be reached by Prometheus or by their peers."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#member-down'
          action: Restart the member. If its disk is lost, replace the member before another one fails.
      - alert: etcdInsufficientMembers
        expr: sum by (job) (up{job=~".*(etcd|gatehouse-member).*"}) < floor(count by (job) (up{job=~".*(etcd|gatehouse-member).*"}) / 2) + 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Too few members for a quorum.
          description: "Only {{ $value }} member(s) of {{ $labels.job }} are up. Writes and linearizable reads fail."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#no-quorum'
          action: Restart the failed members. Restore from a snapshot only if a majority is permanently lost.
      - alert: etcdNoLeader
        expr: etcd_server_has_leader{job=~".*(etcd|gatehouse-member).*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A member has no leader.
          description: "{{ $labels.instance }} of {{ $labels.job }} rejects requests that require a quorum."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#no-quorum'
          action: Check whether its peers can reach it, and whether they have a leader.
      - alert: etcdHighNumberOfLeaderChanges
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*(etcd|gatehouse-member).*"}[15m])) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The leader changes frequently.
          description: "{{ $value | humanize }} changes in {{ $labels.job }} within 15 minutes; writes stop for each."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#unstable-leadership'
          action: "Look for a slow disk, a busy machine or a bad network; then see whether --election-timeout is too short."
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: 100 * instance_method:grpc_server_handled_faults:ratio_rate5m{job=~".*(etcd|gatehouse-member).*"} > 1
        for: 10m
        labels: {severity: warning}
        annotations: &failed
          summary: Requests are failing with server errors.
          description: >-
            {{ $value | humanize }} % of {{ $labels.grpc_service }}/{{ $labels.grpc_method }} on {{ $labels.instance }}.
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#failed-requests'
          action: Check the dashboard for the status codes and the member's log for the cause.
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: 100 * instance_method:grpc_server_handled_faults:ratio_rate5m{job=~".*(etcd|gatehouse-member).*"} > 5
        for: 5m
        labels: {severity: critical}
        annotations: *failed
      - alert: etcdGRPCRequestsSlow
        # Lock and Campaign wait for other clients, Authenticate hashes a password, and the others read the whole database.
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, grpc_service, grpc_method, le) (rate(grpc_server_handling_seconds_bucket{job=~".*(etcd|gatehouse-member).*",grpc_type="unary",grpc_method!~"Lock|Campaign|Authenticate|Defragment|Hash|HashKV"}[5m])))
          > 0.15
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Requests are slow.
          description: >-
            The p99 latency of {{ $labels.grpc_service }}/{{ $labels.grpc_method }} on {{ $labels.instance }} is
            {{ $value | humanizeDuration }}.
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#slow-requests'
          action: "Check fsync latency, then peer round-trip times, then the clients' requests."
      - alert: etcdMemberCommunicationSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, To, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*(etcd|gatehouse-member).*"}[5m])))
          > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Latency between two members is high.
          description: "The p99 round-trip time from {{ $labels.instance }} to {{ $labels.To }} is {{ $value | humanizeDuration }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#unstable-leadership'
          action: "This delays writes. If the latency is expected, tune --heartbeat-interval and --election-timeout."
      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~".*(etcd|gatehouse-member).*"}[15m]) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Raft proposals are failing.
          description: "{{ $value | humanize }} failures per second on {{ $labels.instance }} for 15 minutes."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#unstable-leadership'
          action: Proposals fail on leader loss or timeout. Check leader changes and disk latency.
      - alert: etcdHighFsyncDurations
        expr: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: &fsync
          summary: The WAL's disk is slow.
          description: "The p99 fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}; it should be below 10 ms."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#slow-disk'
          action: Check for other processes writing to the disk, or move the member to a faster one.
      - alert: etcdHighFsyncDurations
        expr: instance:etcd_disk_wal_fsync_duration_seconds:p99_5m > 1
        for: 10m
        labels: {severity: critical}
        annotations: *fsync
      - alert: etcdHighCommitDurations
        expr: instance:etcd_disk_backend_commit_duration_seconds:p99_5m > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The store's disk is slow.
          description: "The p99 commit latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#slow-disk'
          action: Check for a slow or busy disk, or a large compaction backlog.
      - alert: etcdDatabaseQuotaLowSpace
        expr: 100 * instance:etcd_mvcc_db_quota_used:ratio > 95
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The database is nearly as large as its quota.
          description: "{{ $value | humanize }} % on {{ $labels.instance }}. At 100 % the whole cluster stops taking writes."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-size'
          action: Compact, then defragment one member after the other, or raise --quota-backend-bytes on all.
      - alert: etcdExcessiveDatabaseGrowth
        expr: >-
          predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|gatehouse-member).*"}[4h], 4 * 3600)
          > etcd_server_quota_backend_bytes{job=~".*(etcd|gatehouse-member).*"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The database will reach its quota within four hours.
          description: "{{ $labels.instance }} is projected to reach {{ $value | humanize1024 }}B."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-size'
          action: Identify the clients that write the most, and check that --auto-compaction-retention is set.
      - alert: etcdDatabaseHighFragmentationRatio
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|gatehouse-member).*"} / etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|gatehouse-member).*"} < 0.5
          and etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|gatehouse-member).*"} > 100 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than half of the database file is free pages.
          description: "On {{ $labels.instance }} {{ $value | humanizePercentage }} of the file is in use."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-size'
          action: Defragment that member when the load is low.
  - name: gatehouse-member
    rules:
      - alert: GatehouseDatabaseFillingFast
        expr: >-
          predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|gatehouse-member).*"}[5m], 1800)
          > etcd_server_quota_backend_bytes{job=~".*(etcd|gatehouse-member).*"}
          and deriv(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|gatehouse-member).*"}[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The database will reach its quota within half an hour.
          description: "{{ $labels.instance }} is projected to reach {{ $value | humanize1024 }}B."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-size'
          action: Find the writer under "Heaviest clients and prefixes" on the proxies' dashboard, or with `gatehousectl top --sort written`.
      - alert: GatehouseNoSpaceAlarm
        expr: max by (job) (etcd_debugging_server_alarms{alarm_type="NOSPACE"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The NOSPACE alarm is raised.
          description: "The cluster {{ $labels.job }} refuses puts and lease grants."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#alarms'
          action: Free up space, compact and defragment, then run `gatehousectl alarm disarm`.
      - alert: GatehouseDiskStalled
        # The other reasons for which a member cannot take writes have their own alerts.
        expr: >-
          gatehouse_disk_stalled > gatehouse_autopilot_standby unless ignoring (cause)
          gatehouse_member_condition{cause=~"lost_writes|second_founding|superseded_copy|files_deleted"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A member's disk has stalled.
          description: "{{ $labels.instance }} cannot write its log or its database."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#slow-disk'
          action: Check the device and the kernel log, and stop competing I/O.
      - alert: GatehouseDiskSpaceLow
        expr: gatehouse_disk_free_bytes < clamp(0.1 * gatehouse_disk_size_bytes, 2^28, 2^31)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member's disk is nearly full.
          description: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free ({{ $labels.directory }})."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#disk-space'
          action: Free up space or enlarge the volume. Do not delete WAL files.
      - alert: GatehousePeerDisconnected
        expr: >-
          etcd_network_active_peers == 0 and on (job, Remote)
          label_replace(etcd_server_id and on (job, instance) etcd_server_has_leader == 1, "Remote", "$1", "server_id", "(.*)")
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member has no connection to a working peer.
          description: "{{ $labels.instance }} cannot reach {{ $labels.Remote }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#member-down'
          action: Check the network between them, their peer URLs and their peer certificates.
      - alert: GatehouseMemberDescriptorsLow
        expr: process_open_fds{job=~".*(etcd|gatehouse-member).*"} / process_max_fds{job=~".*(etcd|gatehouse-member).*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member is running out of file descriptors.
          description: "{{ $value | humanizePercentage }} of them on {{ $labels.instance }} are open."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#memory-and-descriptors'
          action: Raise LimitNOFILE= in the unit, and identify the clients with the most connections.
      - alert: GatehouseClientMemoryHigh
        expr: gatehouse_client_memory_bytes / gatehouse_client_memory_max_bytes > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than half of the client memory of a member or proxy is in use.
          description: "{{ $value | humanizePercentage }} on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#memory-and-descriptors'
          action: Find the clients with `gatehousectl top`, or give the process more memory.
      - alert: GatehouseAuthenticationDisabled
        # A cluster that has never had users may be protected by certificates or a firewall.
        expr: max by (job) (gatehouse_auth_enabled) == 0 and max by (job) (max_over_time(gatehouse_auth_enabled[7d])) == 1
        labels: {severity: critical}
        annotations:
          summary: Authentication has been disabled.
          description: "Every client that can connect to {{ $labels.job }} has full access."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#authentication-and-audit'
          action: Run `gatehousectl auth enable`, and search the audit log for Auth/AuthDisable.
      - alert: GatehouseAuditLinesDropped
        expr: increase(gatehouse_audit_dropped_lines_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The audit log of a member or proxy is incomplete.
          description: "{{ $labels.instance }} dropped {{ $value | humanize }} lines in 15 minutes."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#authentication-and-audit'
          action: Check the free space and the speed of the device or pipe that --audit-log names.
