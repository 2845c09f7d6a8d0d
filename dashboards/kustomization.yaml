# `kubectl apply -k dashboards` creates ConfigMaps for an existing Prometheus and Grafana. See README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
generatorOptions: {disableNameSuffixHash: true}
configMapGenerator:
  - name: gatehouse-rules
    files:
      - prometheus/autopilot.rules.yml
      - prometheus/backup.rules.yml
      - prometheus/etcd.rules.yml
      - prometheus/integrity.rules.yml
      - prometheus/proxy.rules.yml
      - prometheus/recording.rules.yml
      - prometheus/tls.rules.yml
  # One for each dashboard, because `kubectl apply` limits an object to 256 KiB.
  - {name: gatehouse-dashboard-overview, files: [gatehouse-overview.json=grafana/overview.json], options: {labels: {grafana_dashboard: "1"}}}
  - {name: gatehouse-dashboard-cluster, files: [gatehouse-cluster.json=grafana/cluster.json], options: {labels: {grafana_dashboard: "1"}}}
  - {name: gatehouse-dashboard-disk, files: [gatehouse-disk.json=grafana/disk.json], options: {labels: {grafana_dashboard: "1"}}}
  - {name: gatehouse-dashboard-store, files: [gatehouse-store.json=grafana/store.json], options: {labels: {grafana_dashboard: "1"}}}
  - {name: gatehouse-dashboard-operations, files: [gatehouse-operations.json=grafana/operations.json], options: {labels: {grafana_dashboard: "1"}}}
  - {name: gatehouse-dashboard-proxy, files: [gatehouse-proxy.json=grafana/proxy.json], options: {labels: {grafana_dashboard: "1"}}}
