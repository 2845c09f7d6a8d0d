# Scrapes the pods of examples/kubernetes, including those that are not ready. Prometheus must be allowed to list and watch
# pods, and must mount the ConfigMap gatehouse-rules at /etc/gatehouse/rules.
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [/etc/gatehouse/rules/*.rules.yml]
scrape_configs:
  - job_name: etcd
    kubernetes_sd_configs: &pods [{role: pod, namespaces: {names: [default]}}]  # the cluster's namespace
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: gatehouse-member, action: keep}
      - {source_labels: [__meta_kubernetes_pod_container_port_number], regex: "2381", action: keep}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
  - job_name: gatehouse-proxy
    metrics_path: /proxy/metrics
    kubernetes_sd_configs: *pods
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: gatehouse-proxy, action: keep}
      - {source_labels: [__meta_kubernetes_pod_container_port_number], regex: "23791", action: keep}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
