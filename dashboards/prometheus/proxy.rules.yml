# Alerts on proxies.
#
# A ServiceMonitor sets the labels endpoint and service on its targets. Prometheus then renames those of the metrics to
# exported_endpoint and exported_service.
groups:
  - name: gatehouse-proxy
    rules:
      - alert: GatehouseProxyDown
        expr: up{job=~".*gatehouse-proxy.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy is down.
          description: "Clients of {{ $labels.instance }} cannot reach the cluster."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: Check the unit's log for the cause. Until it is fixed, clients can connect to a member directly.
      - alert: GatehouseProxyNoMember
        expr: instance_route:gatehouse_proxy_upstream_healthy:sum == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A proxy has no healthy member.
          description: "{{ $labels.instance }} refuses every call{{ with $labels.route }} of its route {{ . }}{{ end }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: "If the members are healthy, check the proxy's --endpoints, certificates and network."
      - alert: GatehouseProxyMemberLeftOut
        expr: gatehouse_proxy_upstream_healthy == 0 and on (job, instance, route) instance_route:gatehouse_proxy_upstream_healthy:sum > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A proxy has considered a member unhealthy for ten minutes.
          description: "{{ or $labels.exported_endpoint $labels.endpoint }} is excluded by {{ $labels.instance }}. Other members handle its requests."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: If other proxies can use the member, check the network path. Otherwise check the member.
      - alert: GatehouseProxyFailedRequests
        expr: >-
          100 * instance_method:grpc_server_handled_faults:ratio_rate5m{job=~".*gatehouse-proxy.*"} > 5
          and on (job, instance, grpc_service, grpc_method)
          (rate(grpc_server_handled_total{grpc_code!="OK"}[3m]) or 0 * rate(grpc_server_handled_total[3m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Requests through a proxy are failing with server errors.
          description: >-
            {{ $value | humanize }} % of {{ $labels.grpc_service }}/{{ $labels.grpc_method }} on {{ $labels.instance }}.
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#failed-requests'
          action: Check the proxy dashboard to see which members and proxies are affected.
      - alert: GatehouseProxyFailedRestRequests
        expr: >-
          100 * instance:gatehouse_proxy_rest_requests_failed:ratio_rate5m > 5
          and on (job, instance)
          (rate(gatehouse_proxy_rest_requests_total{code=~"5.."}[3m]) or 0 * rate(gatehouse_proxy_rest_requests_total[3m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: REST requests are failing with server errors.
          description: "{{ $value | humanize }} % on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#failed-requests'
          action: The proxy's log records each failed request.
      - alert: GatehouseProxyRetryBudgetSpent
        expr: increase(gatehouse_proxy_upstream_retries_refused_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A proxy has exhausted its retry budget.
          description: "{{ $value | humanize }} retries were denied in five minutes on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: Check the members; several are failing at once.
      - alert: GatehouseProxyHoldsClient
        expr: rate(gatehouse_proxy_queue_wait_seconds_sum[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An application asks more of the cluster than it can serve.
          description: "On average, {{ $value | humanize }} calls are waiting in {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: Find the client in the proxy's log or at /debug/held, and reduce its load.
      - alert: GatehouseProxyRefusesWriter
        expr: increase(gatehouse_proxy_quota_refused_writes_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: A proxy refuses an application's writes, because they would fill the database.
          description: "{{ $labels.instance }} has refused {{ $value | humanize }} writes in five minutes."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#database-size'
          action: The proxy's log and `gatehousectl top` name the writer. Stop it, or compact; it resumes by itself.
      - alert: GatehouseProxyMemberSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, endpoint, le) (label_replace(
            rate(gatehouse_proxy_upstream_request_duration_seconds_bucket[5m]), "endpoint", "$1", "exported_endpoint", "(.+)"
          ))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member is slow, as seen by the proxies.
          description: "The p99 latency of {{ $labels.endpoint }} is {{ $value | humanizeDuration }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#slow-requests'
          action: If the latency that the member reports is normal, check the network.
      - alert: GatehouseProxyHandshakesFail
        expr: rate(gatehouse_proxy_client_handshake_failures_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Client TLS handshakes are failing.
          description: "{{ $value | humanize }} failures per second on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#certificates'
          action: A certificate has expired, or a client has the wrong CA; the log names the peer and the reason.
      - alert: GatehouseProxyDescriptorsLow
        expr: process_open_fds{job=~".*gatehouse-proxy.*"} / process_max_fds{job=~".*gatehouse-proxy.*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy is running out of file descriptors.
          description: "{{ $value | humanizePercentage }} of them on {{ $labels.instance }} are open."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: "Raise LimitNOFILE= in the unit, and identify the clients with the most connections."
      - alert: GatehouseProxyMirrorNotServing
        expr: gatehouse_proxy_cache_serving == 0 and on (job, instance, route) instance_route:gatehouse_proxy_upstream_healthy:sum > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A mirror has not served for ten minutes, although members are reachable.
          description: "Reads and watches of {{ $labels.prefix }} on {{ $labels.instance }} go to the members."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#mirrors'
          action: >-
            Check the proxy's log. Typical causes are missing read permission for the range and too little mirror
            memory.
      - alert: GatehouseProxyMirrorReloads
        expr: increase(gatehouse_proxy_cache_reloads_total[30m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy is reloading its mirrors repeatedly.
          description: "{{ $value | humanize }} full reloads in 30 minutes on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#mirrors'
          action: >-
            History is compacted before the watch resumes. Increase --auto-compaction-retention or check the network.
      - alert: GatehouseProxyWatchLostEvent
        expr: increase(gatehouse_proxy_cache_lost_events_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A member's watch has lost an event.
          description: "{{ $labels.instance }} found a mirror to be wrong, and reloaded it. Other watchers may have lost events too."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#mirrors'
          action: >-
            Upgrade etcd, and restart the applications that keep their own copy of keys.
      - alert: GatehouseServiceUnhealthy
        expr: gatehouse_proxy_service_healthy + gatehouse_proxy_service_drained == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A service of a host has failed its checks for five minutes.
          description: >-
            {{ or $labels.exported_service $labels.service }} of {{ $labels.service_instance }}, checked by {{ $labels.instance }},
            is out of rotation.
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: "Run `gatehousectl service list` on that host for the last check result."
      - alert: GatehouseHostLost
        expr: max by (job, lost_host) (gatehouse_proxy_host_lost_instances) >= 0  # 0: a host without services
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A host has stopped renewing its services.
          description: "{{ $value }} instances on {{ $labels.lost_host }} are lost."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: "Restart the host or its proxy. If it is gone for good, run `gatehousectl service forget HOST`."
      # A service whose instances are all drained is out of rotation on purpose. The last line covers hosts that are not scraped.
      - alert: GatehouseServiceDown
        expr: >-
          sum by (job, service) (label_replace(
            (gatehouse_proxy_service_healthy and gatehouse_proxy_service_drained == 0) or 0 * gatehouse_proxy_service_lost_instances,
            "service", "$1", "exported_service", "(.+)"
          )) == 0
          unless on (job, service) label_replace(gatehouse_proxy_service_cluster_instances, "service", "$1", "exported_service", "(.+)") > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A service has no healthy instance.
          description: "Every instance of {{ $labels.service }} is failing, lost or drained."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: "Run `gatehousectl service list --cluster` for the cause of each."
      - alert: GatehouseTemplateOutOfDate
        expr: gatehouse_proxy_template_current == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A file rendered from a template has been out of date for five minutes.
          description: "{{ $labels.file }} on {{ $labels.instance }}: its consumer is using stale keys and services."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: The proxy's log names the step that fails (keys, template, check or reload), with the command's output.
      - alert: GatehouseServiceNotRegistered
        expr: >-
          sum without (service, exported_service, service_instance) (gatehouse_proxy_service_healthy * (1 - gatehouse_proxy_service_drained))
          - ignoring (service) gatehouse_proxy_services_registered > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Healthy services of a host are not registered.
          description: "Clients cannot find {{ $value }} instance(s) of {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: Read the error in /debug/services on that proxy. Check its --user and the cluster's alarms.
      - alert: GatehouseDeclarationRejected
        expr: gatehouse_proxy_declarations_rejected > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A declaration of a service or template was rejected.
          description: "{{ $value }} error(s) on {{ $labels.instance }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#services-and-templates'
          action: Correct the file that the proxy's log and /debug/declarations name.
      - alert: GatehouseGatewayMemberDown
        expr: gatehouse_gateway_endpoint_active == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A layer-4 gateway cannot reach a member.
          description: "{{ $labels.instance }} has marked {{ or $labels.exported_endpoint $labels.endpoint }} as down."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#proxy-availability'
          action: Repair the member or the path to it, or correct the gateway's --endpoints.
