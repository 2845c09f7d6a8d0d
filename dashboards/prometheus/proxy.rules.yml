# What no rule of etcd's covers: the proxies on the way to the members.
groups:
  - name: gatehouse-proxy
    rules:
      - alert: GatehouseProxyDown
        expr: up{job=~".*gatehouse-proxy.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy does not answer.
          description: "What speaks to {{ $labels.instance }} has no cluster."
          action: Its unit's log tells why it ended; clients may be given a member meanwhile.
      - alert: GatehouseProxyNoMember
        expr: instance_route:gatehouse_proxy_upstream_healthy:sum == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A proxy reaches none of the members.
          description: "{{ $labels.instance }} refuses every call{{ with $labels.route }} of its route {{ . }}{{ end }}."
          action: "If the members are well: its --endpoints, certificates and network."
      - alert: GatehouseProxyMemberLeftOut
        expr: gatehouse_proxy_upstream_healthy == 0 and on (job, instance, route) instance_route:gatehouse_proxy_upstream_healthy:sum > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A proxy has left a member out for ten minutes.
          description: "{{ $labels.endpoint }}, by {{ $labels.instance }}. The others carry its share."
          action: If other proxies use it, it is the way between these two; else it is the member.
      - alert: GatehouseProxyFailedRequests
        expr: 100 * instance_method:grpc_server_handled_faults:ratio_rate5m{job=~".*gatehouse-proxy.*"} > 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Requests through a proxy fail through no fault of their clients.
          description: >-
            {{ $value | humanize }} % of {{ $labels.grpc_service }}/{{ $labels.grpc_method }} on {{ $labels.instance }}.
          action: The proxy's dashboard tells whether one member, one proxy or all are concerned.
      - alert: GatehouseProxyFailedRestRequests
        expr: 100 * instance:gatehouse_proxy_rest_requests_failed:ratio_rate5m > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: REST requests fail through no fault of their clients.
          description: "{{ $value | humanize }} % on {{ $labels.instance }}."
          action: The proxy's log has a line for each.
      - alert: GatehouseProxyRetryBudgetSpent
        expr: increase(gatehouse_proxy_upstream_retries_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy gives up calls it could have sent again.
          description: "{{ $value | humanize }} in five minutes on {{ $labels.instance }}: the budget for retries is spent."
          action: Several members fail at once; sending more would not help them. Look at the members.
      - alert: GatehouseProxyMemberSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, endpoint, le) (rate(gatehouse_proxy_upstream_request_duration_seconds_bucket[5m])))
          > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member is slow, as seen by the proxies.
          description: "One call in a hundred to {{ $labels.endpoint }} takes {{ $value | humanizeDuration }}."
          action: If its own histogram is fine, it is the network in between.
      - alert: GatehouseProxyHandshakesFail
        expr: rate(gatehouse_proxy_client_handshake_failures_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Clients fail to make TLS connections.
          description: "{{ $value | humanize }} a second on {{ $labels.instance }}."
          action: A certificate has run out, or a client has the wrong CA; the log names the peer and the reason.
      - alert: GatehouseProxyDescriptorsLow
        expr: process_open_fds{job=~".*gatehouse-proxy.*"} / process_max_fds{job=~".*gatehouse-proxy.*"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy runs out of file descriptors.
          description: "{{ $value | humanizePercentage }} of them on {{ $labels.instance }} are open."
          action: "LimitNOFILE= of its unit; and find who opens so many connections."
      - alert: GatehouseProxyMirrorNotServing
        expr: gatehouse_proxy_cache_serving == 0 and on (job, instance, route) instance_route:gatehouse_proxy_upstream_healthy:sum > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A mirror has not served for ten minutes, though members are reached.
          description: "Reads and watches of {{ $labels.prefix }} on {{ $labels.instance }} go to the members."
          action: >-
            Its log tells why the list or the watch fails: no permission for the range, or more keys than the proxy's limit of
            memory.
      - alert: GatehouseProxyMirrorReloads
        expr: increase(gatehouse_proxy_cache_reloads_total[30m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A proxy lists its mirrors again and again.
          description: "{{ $value | humanize }} times in half an hour on {{ $labels.instance }}: each is the whole range."
          action: >-
            The members compact before its watch is back: a longer --auto-compaction-retention, or a better network between them.
      - alert: GatehouseServiceUnhealthy
        expr: gatehouse_proxy_service_healthy + gatehouse_proxy_service_drained == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A service of a host has failed its checks for five minutes.
          description: "{{ $labels.service }} of {{ $labels.service_instance }}, by {{ $labels.instance }}: nobody is sent there."
          action: "On that host `gatehousectl service list` has what its last check said."
      - alert: GatehouseTemplateOutOfDate
        expr: gatehouse_proxy_template_current == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A file has not followed its template for five minutes.
          description: "{{ $labels.file }} on {{ $labels.instance }}: its program works with old keys and services."
          action: The proxy's log names the step that fails (keys, template, check or reload), with the command's output.
